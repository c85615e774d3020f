#!/bin/bash
# Runs in docker.sh's VM. It starts and stops the probe's containers, and writes their output to a serial port.
set -euo pipefail
export HOME=/root
cd /
docker load -qi probe.tar
docker compose --progress quiet up -d
services=$(docker compose config --services | sort)
for service in $services; do
	until docker logs "probe-$service-1" | grep -x ready; do sleep 1; done
done
docker compose --progress quiet stop

{
	echo "# Docker $(docker version -f '{{.Server.Version}}'), Compose $(docker compose version --short)," \
		"$(runc --version | sed -n '1s/ version//p'), Linux $(uname -r)"
	echo "# Recorded by make test-docker UPDATE=1. Do not edit."
	echo "# Inputs: $(cat /inputs)"
	for service in $services; do
		printf '\n== %s\n' "$service"
		docker logs "probe-$service-1" 2>&1
	done
} >/tmp/output
cat /tmp/output >/dev/ttyS1
