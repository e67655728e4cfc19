// Charts of requests, errors, latency and health.
