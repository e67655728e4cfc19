"""Polls as Envoy does, and parses everything with Envoy's protobuf schema: unknown fields and wrong types are errors.

usage: poll_eds.py BOOTSTRAP.yml [VERSION]
Prints one line for each controller: the HTTP status, or each plane with its address and weight.
"""

import sys
import urllib.error
import urllib.request

import yaml
from envoy.config.bootstrap.v3.bootstrap_pb2 import Bootstrap
from envoy.config.endpoint.v3.endpoint_pb2 import ClusterLoadAssignment
from envoy.service.discovery.v3.discovery_pb2 import DiscoveryRequest, DiscoveryResponse
from envoy.service.endpoint.v3 import eds_pb2
from google.api.annotations_pb2 import http
from google.protobuf import json_format

TYPE = "type.googleapis.com/" + ClusterLoadAssignment.DESCRIPTOR.full_name
FETCH = eds_pb2.DESCRIPTOR.services_by_name["EndpointDiscoveryService"].methods_by_name["FetchEndpoints"]
PATH = FETCH.GetOptions().Extensions[http].post


def poll(controller, request):
    body = json_format.MessageToJson(request, preserving_proto_field_name=True).encode()
    try:
        answer = urllib.request.urlopen(f"http://{controller.address}:{controller.port_value}{PATH}", body, 20)
    except urllib.error.HTTPError as error:
        return str(error.code)
    response = json_format.Parse(answer.read(), DiscoveryResponse())
    (resource,) = response.resources
    assignment = ClusterLoadAssignment()
    assert response.type_url == TYPE and response.version_info and resource.Unpack(assignment)
    assert [assignment.cluster_name] == request.resource_names
    words = []
    for locality in assignment.endpoints:
        (endpoint,) = locality.lb_endpoints
        assert locality.load_balancing_weight.value == endpoint.load_balancing_weight.value >= 1
        address = endpoint.endpoint.address.socket_address
        words.append(f"{locality.locality.region}={address.address}:{address.port_value}*{locality.load_balancing_weight.value}")
    return " ".join(words)


with open(sys.argv[1], encoding="utf-8") as file:
    bootstrap = json_format.ParseDict(yaml.safe_load(file), Bootstrap())
cluster, controllers = bootstrap.static_resources.clusters
assert cluster.eds_cluster_config.eds_config.api_config_source.cluster_names == [controllers.name]
request = DiscoveryRequest(node=bootstrap.node, type_url=TYPE, resource_names=[cluster.name], version_info="".join(sys.argv[2:]))
for endpoint in controllers.load_assignment.endpoints[0].lb_endpoints:
    print(poll(endpoint.endpoint.address.socket_address, request))
