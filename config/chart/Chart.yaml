apiVersion: v2
name: biplane
description: One site of a Biplane cluster, a failover controller for services that run in two places
type: application
version: 0.4.0
appVersion: "0.4.0"
# A Service with one port for both UDP and TCP needs 1.26.
kubeVersion: ">=1.26.0-0"
