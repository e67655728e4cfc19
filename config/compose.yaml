# A trial on one machine: three controllers, a gateway, and two small web servers as the planes. Not for production: all of them
# fail together. Build the image first (docs/guides/packages.md), and then:
#
#   docker compose -f config/compose.yaml up -d
name: biplane

x-container: &container
  image: ${BIPLANE_IMAGE:-biplane}
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-process: &process
  <<: *container
  # One volume for all: if it is lost, a new cluster starts, and no controller votes again under an old id.
  volumes: ["data:/var/lib/biplane"]
  working_dir: /var/lib/biplane
  environment:
    BIPLANE_DIR: /var/lib/biplane/trial
  depends_on:
    init: { condition: service_completed_successfully }
  restart: on-failure

x-plane: &plane
  <<: *container
  volumes: ["./chart/files/plane.pl:/plane.pl:ro"]
  entrypoint: [perl, /plane.pl]
  healthcheck: { disable: true }

services:
  # Creates the cluster's files at the first start.
  init:
    <<: *container
    volumes: ["data:/var/lib/biplane"]
    working_dir: /var/lib/biplane
    healthcheck: { disable: true }
    entrypoint: [sh, -ec]
    command:
      - |
        [ ! -e trial ] || exit 0
        rm -rf new
        cat >cluster.toml <<'END'
        cluster = "trial"
        planes.east.site = "east"
        planes.west.site = "west"
        controllers.a = { id = 1, site = "east", peer = "a:7410", api = "a:7400", dns = "a:5353" }
        controllers.b = { id = 2, site = "west", peer = "b:7410", api = "b:7400", dns = "b:5353" }
        controllers.c = { id = 3, site = "third", peer = "c:7410", api = "c:7400", dns = "c:5353" }

        [services.web]
        endpoints = { east = "east:8080", west = "west:8080" }
        checks.page = { kind = "http", path = "/", header = { name = "x-plane", value = "$${plane}" } }

        [groups.web]
        services = ["web"]
        mode = "auto"

        [routes.web]
        group = "web"
        END
        biplane init new --cluster-file cluster.toml >/dev/null
        rm cluster.toml
        mv new trial
  a:
    <<: *process
    command: [controller, trial/a/controller.toml]
    ports: ["127.0.0.1:7400:7400"]
  b:
    <<: *process
    command: [controller, trial/b/controller.toml]
  c:
    <<: *process
    command: [controller, trial/c/controller.toml]
  gateway:
    <<: *process
    command: [gateway, trial/gateway.toml]
    ports: ["127.0.0.1:7480:7480"]
  east:
    <<: *plane
    command: [east]
  west:
    <<: *plane
    command: [west]

volumes:
  data:
