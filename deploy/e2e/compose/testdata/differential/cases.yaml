# The cases of TestComposeBehavesLikeDocker. Every Compose file in Docker Compose's pkg/e2e/fixtures and in ./own is a
# case. It needs an entry here only to set one of these fields:
#
#   steps    Shell scripts whose output and exit status are compared [up, observe]. "compose" is the engine's command,
#            "quiet" is the same without output, and "up" is "quiet up -d --build". The step "observe" compares the
#            states, logs, names and published ports.
#   env      Variables for all steps.
#   names    Names to connect to, besides those of the running services and their first containers.
#   fails    The first step fails in Docker because of the file itself.
#   last     The case replaces a stand-in image.
#   skip     Why this test's Docker cannot run the case. muster's behavior is never a reason.
#   warning  The message with which muster reports a difference. Such a case does not count as a match.

images: # stand-ins, by their default command
  sh: [alpine:latest, alpine:3.12, alpine:3.13, alpine:3.13.12, alpine:3.14, alpine:3.15, bash:latest, busybox:latest,
    busybox:1.35.0, debian:latest, golang:alpine, hello-world:latest, a:latest, test:latest, bar:latest, backend:latest]
  nginx: [nginx:latest, nginx:alpine, mariadb:latest, gtardif/sentences-db:latest, gtardif/sentences-api:latest,
    gtardif/sentences-web:latest]

ignore: # facts that are not compared
  - 'env (MESOS_|MARATHON_|METRONOME_|MUSTER_)' # muster's additional variables
  - 'env HOSTNAME=' # random in Docker
  - 'file /(mnt|sbin|sbin/docker-init) ' # the engines' own files
  - 'file /\S*build\S*\.txt ' # contains the time of the build
  - 'muster: pulling image ' # progress of a slow pull
  - 'from alone: \S*alone|from frontend: \S+-frontend-1 ' # only in muster, these are names for the container itself
  - 'bytes from .* time=|round-trip min' # timings of ping

cases:
  build-infinite/compose.yaml: {skip: the build never finishes}
  build-test/entitlements/compose.yaml: &privileged {skip: needs a privileged builder}
  build-test/privileged/compose.yaml: *privileged
  build-test/secrets/compose.yml: &frontend {skip: downloads a Dockerfile frontend}
  build-test/ssh/compose.yaml: *frontend
  build-test/ssh/compose-without-ssh.yaml: *frontend
  build-dependencies/compose.yaml: &newer {skip: needs a later Docker Engine than 20.10}
  build-test/dependencies/compose.yaml: *newer
  build-test/sub-dependencies/compose.yaml: *newer
  build-test/escaped/compose.yaml: *newer
  network-interface-name/compose.yaml: *newer
  start_interval/compose.yaml: *newer
  volumes/compose.yaml: *newer
  build-test/platforms/compose-service-platform-and-no-build-platforms.yaml: {skip: downloads an image for linux/386}
  publish/compose-build-only.yml: {skip: Docker rejects the upper-case image name that Compose generates}
  model/compose.yaml: &plugin {skip: needs a plugin}
  providers/depends-on-multiple-providers.yaml: *plugin
  logging-driver/compose.yaml: {skip: needs a real Fluent Bit}

  bridge/compose.yaml: {last: true}
  build-test/minimal/compose.yaml: {steps: [quiet build]} # the image has no command
  build-test/platforms/compose-service-platform-not-in-build-platforms.yaml: {fails: true}
  build-test/profiles/compose.yaml: {steps: [quiet build secret-build-test, compose run --rm secret-build-test]}
  configs/compose.yaml:
    env: [CONFIG=config]
    steps: ["for s in from_env from_file inlined target; do compose run --rm $s; echo; done"]
  container_name/compose.yaml: {fails: true, steps: [up, up test, observe]}
  dependencies/dependency-exit.yaml: {fails: true, warning: it is restarted and its dependents keep running}
  env-secret/compose.yaml: {env: [SECRET=BAR], steps: [compose run --rm foo], warning: is mounted read-only}
  env-secret/child/compose.yaml: {env: [MY_SECRET=BAR], steps: [compose run --rm included], warning: is mounted read-only}
  env_file/compose.yaml:
    fails: true
    steps: [up, up serviceA, compose run --rm serviceC true]
  external/compose.yaml: {steps: [up test, observe]}
  hooks/poststart/compose-error.yaml: {fails: true}
  hooks/prestop/compose-error.yaml: {steps: [up, observe, quiet down]}
  hooks/prestop/compose-success.yaml: {steps: [up, quiet down, up, observe]}
  ipam/compose.yaml:
    warning: interface has another address
    steps: [up, observe, "compose exec -T foo busybox ip addr | grep -c 10.1.0.100"]
  ipc-test/compose.yaml:
    warning: services.service.ipc
    steps:
      - up service
      - observe
      - for s in service shareable; do compose exec -T $s busybox readlink /proc/self/ns/ipc; done | uniq | wc -l
  logs-test/cat.yaml: {env: [FILE=./cat.yaml]}
  network-alias/compose.yaml: {names: [container, alias-of-container2], warning: container1.links}
  network-links/compose.yaml: {warning: resolve each other's names}
  network-test/mac_address.yaml:
    warning: services.test.mac_address
    steps: [up, observe, "compose exec -T test busybox ip link | grep -c 00:e0:84"]
  pause/compose.yaml: {steps: [up, observe, quiet down]}
  profiles/docker-compose.yaml: # Docker's log prefix is the container_name, and muster's is the service
    steps: [up, "until compose ps -a --status exited --services | grep db; do sleep 1; done", compose logs --no-log-prefix]
  project-volume-bind-test/docker-compose.yml:
    env: [TEST_DIR=$PWD]
    names: [frontend]
  restart-test/compose.yaml: {steps: [up, observe, quiet restart, observe]}
  run-test/compose.yaml: {steps: [compose run --rm back, up front, observe]}
  run-test/deps.yaml: {steps: [compose run --rm service_a, observe]}
  run-test/piped-test.yaml: {steps: [echo piped | compose run --rm piped-test, compose run --rm -T tty-test]}
  simple-build-test/compose-interpolate.yaml: {env: [MYVAR=Dockerfile]}
  simple-composefile/id.yaml: {fails: true, steps: [up]}
  start-fail/compose.yaml: {fails: true}
  switch-volumes/compose.yaml: {steps: [docker volume create test_external_volume; up, observe]}
  switch-volumes/compose2.yaml: {steps: [docker volume create test_external_volume_2; up, observe]}
  watch/rebuild.yaml: {steps: [echo text >test; up, observe]}
  watch/with-external-network.yaml:
    steps: ["docker network create e2e-watch-external_network_test >&2 || true; up", observe]
  wrong-composefile/build-error.yml: {fails: true}
  wrong-composefile/compose.yaml: {fails: true}
  wrong-composefile/unknown-image.yml: {fails: true}
  compose-pull/unknown-image/compose.yaml: {fails: true}
  compose-pull/no-image-name-given/compose.yaml: {fails: true}
  publish/oci/compose-override.yaml: {env: ["COMPOSE_FILE=compose.yaml:compose-override.yaml"]}

  own/build.yaml: {steps: [TEXT=one quiet build, quiet up -d --no-build --wait, observe, TEXT=two up, observe]}
  own/cp.yaml:
    steps:
      - up --wait; mkdir -p in/sub; echo text >in/sub/file; chmod 640 in/sub/file; ln -s sub/file in/link
      - quiet cp in web:/tmp; quiet cp in/. web:/tmp/flat; quiet cp in/sub/file web:/tmp/renamed
      - quiet cp web:/tmp out; find out -mindepth 1 -printf '%p %M %l\n'; cat out/renamed
      - quiet cp web:/missing .
  own/exec.yaml:
    warning: services.web.group_add
    steps:
      - up; compose exec -T web true
      - observe
      - compose exec -T web probe start true
      - compose exec -T -u root -w /etc -e COLOR=blue web probe start true
      - echo input | compose exec -T web sh -c 'cat; exit 7'
      - quiet exec -T missing true
  own/files.yaml:
    steps:
      - mkdir conf state; echo a | tee conf/key conf/run state/db; chmod 600 conf/key; chmod 755 conf/run; up
      - observe
  own/lifecycle.yaml:
    steps:
      - up --wait; compose exec -T db touch /data/file
      - quiet stop web; compose ps --services
      - quiet start; compose ps --services
      - quiet restart db; compose exec -T db ls /data
      - quiet down; compose ps -a --services
      - up --wait; compose exec -T db ls /data
      - quiet down -v; up --wait; compose exec -T db ls /data
  own/listing.yaml:
    steps:
      - up
      - observe
      - compose ps --services --status exited; compose ps -q | wc -l; compose ps --format '{{.Name}} {{.State}}'
      - compose logs --no-log-prefix --tail 2 once
      - compose ls -q | grep -x own-listing
  own/networks.yaml: {names: [postgres, db.own-networks_back]}
  own/run.yaml:
    steps:
      - compose run --rm tool touch /data/file
      - compose run --rm -u app -w /tmp -e COLOR=blue tool
      - compose run --rm --entrypoint sh tool -c 'probe connect db; exit 7'
      - observe
  own/update.yaml:
    steps: [VERSION=1 up --wait, VERSION=2 up, observe, VERSION=2 up --scale web=2, observe,
      up --force-recreate --scale web=2, observe]
