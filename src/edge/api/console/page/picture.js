// The live picture of users, DNS, gateways, planes, databases and controllers.
