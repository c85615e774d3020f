#!/bin/bash
# Creates the content of a fixture. deploy/release/fixture/write runs each phase on a simulated machine.
#   enroll    on each machine, before its daemon starts
#   populate  on the first machine
#   finish    after an upgrade to 0.7.0
#   save      last
# VOTERS is the number of voters. With COMPACT, the Raft log is compacted. FORMAT is the data format of an older binary.
#
# Add everything that a new release can store. Nothing may depend on the test machine. What expires needs a lifetime
# in the views of deploy/e2e/releases.
set -Eeuo pipefail
trap 'echo "populate.sh: line $LINENO failed: $BASH_COMMAND" >&2' ERR
here=$(dirname "$0")
cd /var/lib/shared
export XDG_CONFIG_HOME=$PWD/config HOME=/var/lib/home
worker=worker.example servers=http://127.0.0.1:9000

# since N succeeds if the binary has data format N or a later one.
since() { [ -z "$FORMAT" ] || [ "$FORMAT" -ge "$1" ]; }
since 7 || . "$here/spellings.sh"

# retry repeats a command for two minutes.
retry() {
	local deadline=$((SECONDS + 120))
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $deadline ] || { "$@"; return; }
		sleep 0.5
	done
}

# api PATH [CURL_ARGUMENT...] sends a request as the user in LOGIN.
api() {
	local token=""
	[ ! -e config/muster/contexts.json ] || token=$(jq -r ".contexts.${LOGIN:-admin}.token" config/muster/contexts.json)
	curl -sS --fail-with-body -H 'Content-Type: application/json' ${token:+-H "Authorization: Bearer $token"} \
		"http://127.0.0.1:5050$1" "${@:2}"
}

# holds PATH FILTER succeeds if a jq filter is true for the response.
holds() { api "$1" | jq -e "$2"; }

# tasks NAME prints the IDs of the running tasks with that name.
tasks() { api /tasks | jq -er --arg name "$1" '.tasks[] | select(.name == $name and .state == "TASK_RUNNING") | .id'; }

# store NAME FILE... writes a different text to each file of each task with that name.
store() {
	local number=0 task file
	retry tasks "$1"
	for task in $(tasks "$1"); do
		number=$((number + 1))
		for file in "${@:2}"; do
			muster task exec "$task" -- sh -c "echo 'written by task $number of $1' >$file"
		done
	done
}

# deploy [FLAG...] runs the service definition on standard input.
deploy() {
	cat >/var/lib/definition.yaml
	muster service run "$@" /var/lib/definition.yaml
}

create_job() {
	cat >/var/lib/definition.yaml
	muster job run /var/lib/definition.yaml
}

# only N TEXT prints a part of a definition that needs format N.
only() { ! since "$1" || echo "$2"; }

write_settings() {
	mkdir -p settings backups certificates secret-dir
	cat >"settings/$HOSTNAME.yaml" <<-END
		resources: "cpus:8;mem:8192;disk:8192"
		attributes: "rack:$HOSTNAME"
		voters: $VOTERS
		$(only 2 'secret_dir: /var/lib/shared/secret-dir')
		$(only 3 'host_path_volumes: /var/lib/programs:ro,/var/lib/shared/backups')
		$(only 4 'privileged_roles: kubernetes')
	END
	# Before format 7, no API is open by default.
	[ "$HOSTNAME" != voter1 ] || [ "$FORMAT" != 6 ] || echo 'api: 0.0.0.0:5050' >>settings/voter1.yaml
	if [ "$HOSTNAME" = voter1 ] && since 3; then
		printf 'ingress: true\ningress_cert_dir: /var/lib/shared/certificates\n' >>settings/voter1.yaml
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj /CN=shop.example.org \
			-addext subjectAltName=DNS:shop.example.org -keyout certificates/shop.key -out certificates/shop.crt
	fi
}

enroll() {
	write_settings
	if [ "$HOSTNAME" = voter1 ]; then
		muster init --cluster shop --region north $(only 4 '--admin alice') -o json >/var/lib/created.json
		jq -r .token /var/lib/created.json >join-token
	elif [ "$HOSTNAME" = $worker ]; then
		retry muster join --role worker --region north --zone b "$(cat join-token)"
	else
		retry test -s voter-token
		retry muster join --region north --zone a "$(cat voter-token)"
	fi
	if [ "$HOSTNAME" = voter1 ] && [ "$VOTERS" -gt 1 ]; then # the daemon starts after this phase
		(retry muster token list && muster token create --role any --uses 2 | sed -n 1p >voter-token) &
	fi
}

is_settled() {
	holds /slaves "[.slaves[] | select(.active)] | length == $VOTERS + 1" &&
		holds /muster/v1/nodes "[.nodes[] | select(.role == \"voter\" or .role == \"leader\")] | length == $VOTERS"
}

# login CONTEXT reads a token from standard input.
login() {
	local address=198.18.0.1
	since 6 || address=127.0.0.1
	muster cluster ca export >/var/lib/ca.pem
	muster login "https://$address:5050" --ca /var/lib/ca.pem --name "$1" --token "$(cat)"
	muster context use admin
}

add_users() {
	if since 4; then
		retry muster node list
		jq -r .admin_token /var/lib/created.json | login admin
	else
		retry is_settled
		muster user add alice --role admin | login admin
	fi
	retry is_settled
	muster user add ann --role deployer --description laptop | login ann
	muster user add bob --role deployer --group /team --ttl 36000d | login bob
	muster user add carol --role viewer >/dev/null
	muster user add dave --role deployer >/dev/null
	muster user rm dave
	muster user token create alice --description spare >/dev/null
}

rotate_ca() {
	muster cluster ca rotate
	retry muster cluster ca retire
	retry holds /muster/v1/authority '.number == 1 and (.rotation | not)'
}

configure_nodes() {
	muster token create --role worker --uses 3 --ttl 0 >/dev/null
	muster token rm "$(muster token create --role any -o json | jq -r .id)"
	# The window is in the year 2200.
	api /maintenance/schedule -d '{"windows": [{
		"machine_ids": [{"hostname": "due.example"}, {"hostname": "down.example"}],
		"unavailability": {"start": {"nanoseconds": 7258118400000000000}, "duration": {"nanoseconds": 3600000000000}}}]}'
	api /machine/down -d '[{"hostname": "down.example"}]'
	muster join --dir /var/lib/removed --name removed --role worker "$(cat join-token)"
	muster node rm removed --force
	# A later rotation would change the CA in the contexts.
	since 3 || rotate_ca
	since 4 || return 0
	muster token create --role worker --pool shops --label city=oslo --ttl 0 >/dev/null
	muster node set $worker --label city=bergen
	muster node settings set passwords --all gc_delay=2d \
		'executor_environment_variables={"PROFILE_PASSWORD":"profile-password"}'
	retry is_settled
	muster node settings set shops --in-pool shops image_download_rate=2MB
}

share_resources() {
	muster role quota set keeper --guarantee 'cpus:1' --limit 'cpus:2;mem:1024'
	muster role weight set keeper 2.5
	since 4 || return 0
	muster group set /team --cpus 2 --mem 1024 --isolated --allow no-image \
		$(only 5 '--egress 192.0.2.0/24') $(only 6 '--weight 2')
}

# The framework stays connected until the daemons stop, so the cluster stores no deadline for it.
run_framework() {
	local agent
	agent=$(api /slaves | jq -r ".slaves[] | select(.hostname == \"$worker\") | .id")
	muster role reserve "$agent" keeper 'cpus:0.5;mem:64;disk:16'
	muster volume create "$agent" keeper kept 16 --path data
	api /api/v1/scheduler -N -D /var/lib/headers -o /var/lib/events -d '{"type": "SUBSCRIBE",
		"subscribe": {"framework_info": {
		"user": "root", "name": "keeper", "roles": ["keeper"], "failover_timeout": 604800, "checkpoint": true,
		"capabilities": [{"type": "MULTI_ROLE"}, {"type": "RESERVATION_REFINEMENT"}]}}}' >/dev/null 2>&1 &
	retry grep -q '"persistence"' /var/lib/events
	local offer
	offer=$(grep -o '^{.*}' /var/lib/events | jq -c '.offers.offers[]? | select(any(.resources[]; .disk.persistence))')
	schedule() {
		jq -c "{framework_id} + $1" <<<"$offer" |
			api /api/v1/scheduler -H "$(grep -i '^mesos-stream-id' /var/lib/headers | tr -d '\r')" -d @-
	}
	schedule '{type: "SUPPRESS"}'
	schedule '{type: "ACCEPT", accept: {offer_ids: [.id], operations: [{type: "LAUNCH", launch: {task_infos: [{
		name: "keeper", task_id: {value: "keeper"}, agent_id, resources: [.resources[] | select(.reservations)],
		command: {value: "echo written by the framework >data/rows; exec sleep 9999"}, container: {type: "MESOS"}}]}}]}}'
	retry tasks keeper
	local other
	for other in $(grep -o '^{.*}' /var/lib/events | jq -r '.offers.offers[]?.id.value'); do
		schedule "{type: \"DECLINE\", decline: {offer_ids: [{value: \"$other\"}]}}"
	done
}

# set_variable LOGIN VALUE
set_variable() {
	local LOGIN=$1 version
	version=$(api '/muster/v1/variables?space=/etl&name=offset' | jq -r '.version // ""')
	jq -n --arg text "$2" --arg replaces "$version" '{space: "/etl", name: "offset", value: $text | @base64, $replaces}' |
		api /muster/v1/variables -o /dev/null -d @-
}

store_variables() {
	set_variable admin 'stored by the admin'
	since 3 || return 0
	# Before format 6, variables belong to a user instead of its group. Before format 5, a group's users cannot store any.
	set_variable ann 'stored by ann'
	muster user set ann --group /team
	! since 5 || set_variable bob 'stored by bob'
}

store_secrets() {
	echo file-password >secret-dir/file-password
	since 3 || return 0
	echo first-password | muster secret set /shop/password
	echo second-password | muster secret set /shop/password
	echo role-password | muster secret set spark-password --role spark
	printf 'AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=key\nAWS_ENDPOINT_URL=%s\n' $servers | muster secret set s3
	muster cluster snapshot key backup.key
	muster secret set /shop/backup-key <backup.key
	mkdir -p /var/lib/site/css
	echo 'first page' >/var/lib/site/index.html
	echo 'body {}' >/var/lib/site/css/site.css
	muster config set /shop/site --from-file /var/lib/site
	echo 'second page' >/var/lib/site/index.html
	muster config set /shop/site --from-file /var/lib/site
}

# push_image NAME CONFIG pushes an image that has no programs. Its containers mount those of the machine.
push_image() {
	local dir
	dir=$(mktemp -d /var/lib/image.XXXX)
	mkdir -p "$dir/root/seed" "$dir/root/tmp"
	echo "from the image $1" >"$dir/root/seed/file"
	tar -C "$dir/root" -cf "$dir/layer.tar" seed tmp
	jq -n --argjson config "$2" --arg layer "sha256:$(sha256sum <"$dir/layer.tar" | cut -c-64)" \
		'{os: "linux", architecture: "amd64", config: ({Env: ["PATH=/bin"]} + $config),
		  rootfs: {type: "layers", diff_ids: [$layer]}}' \
		>"$dir/config.json"
	echo "[{\"Config\": \"config.json\", \"RepoTags\": [\"$1\"], \"Layers\": [\"layer.tar\"]}]" >"$dir/manifest.json"
	tar -C "$dir" -cf "$dir.tar" manifest.json config.json layer.tar
	muster image push "$dir.tar"
}

push_images() {
	push_image box:1 '{}'
	push_image database:1 '{"Volumes": {"/image": {}}}'
	push_image team/tool:1 '{}'
}

# stateful NAME HOST [FIELD...] prints a service with a persistent volume.
stateful() {
	cat <<-END
		id: /shop/$1
		cmd: exec sleep 99999
		cpus: 0.1
		mem: 32
		portDefinitions: []
		constraints: [${2:+[hostname, IS, $2]}]
		container: {type: MESOS, volumes: [{containerPath: data, mode: RW, persistent: {size: 16}}]}
		env: {SHOW: grep -H . data/*}
	END
	printf '%s\n' "${@:3}"
}

run_stateful_services() {
	stateful db voter1 'instances: 2' 'labels: {revision: "1"}' | deploy
	store db.shop data/rows
	stateful db voter1 'instances: 2' 'labels: {revision: "2"}' \
		"$(only 3 'backup: {schedule: "0 3 * * *", to: /var/lib/shared/backups, keep: 7}')" | deploy
	stateful archive $worker | deploy
	store archive.shop data/rows
	muster service scale /shop/archive 0
	since 3 || return 0

	stateful moved $worker | deploy
	store moved.shop data/rows
	stateful moved "" | deploy
	muster service move /shop/moved --to voter1
	store moved.shop data/rows-after-move
	since 4 || return 0

	stateful deleted $worker | deploy
	store deleted.shop data/rows
	muster service rm /shop/deleted --wipe
}

run_protected_service() {
	stateful ledger $worker | deploy
	store ledger.shop data/rows
	stateful ledger $worker 'standby: {constraints: [[hostname, IS, voter1]]}' \
		'backup: {schedule: "0 4 * * *", to: /var/lib/shared/backups, keySecret: /shop/backup-key}' | deploy
	retry holds /v2/volumes?service=/shop/ledger 'any(.volumes[]; .state == "standby" and .time)'
}

run_services() {
	deploy <<-END
		id: /shop/pod
		labels: {kind: pod}
		environment: {SHOW: grep -H . data/rows}
		containers:
		- name: writer
		  exec: {command: {shell: exec sleep 99999}}
		  resources: {cpus: 0.1, mem: 32}
		  volumeMounts: [{name: data, mountPath: data}]
		- name: reader
		  exec: {command: {argv: [sleep, "99999"]}}
		  resources: {cpus: 0.1, mem: 32}
		  volumeMounts: [{name: data, mountPath: data, readOnly: true}]
		volumes: [{name: data, persistent: {size: 16}}]
		scheduling: {placement: {constraints: [{fieldName: hostname, operator: IS, value: $worker}]}}
	END
	store writer data/rows
	deploy <<-END
		id: /shop/proxy
		cmd: exec sleep 99999
		cpus: 0.1
		mem: 32
		constraints: [[rack, LIKE, "worker.*"]]
		dependencies: [/shop/db]
		portDefinitions: [{name: http, port: 10080}]
		healthChecks: [{protocol: COMMAND, command: {value: "true"}, delaySeconds: 0}]
		upgradeStrategy: {minimumHealthCapacity: 0.5}
		secrets: {password: {source: file-password}}
		env: {SHOW: 'grep -H . password', PLAIN: value}
		container: {type: MESOS, volumes: [{containerPath: password, secret: password}]}
	END
	# This deployment never finishes.
	api /v2/apps -o /dev/null -d '{"id": "/shop/unplaced", "cmd": "true", "constraints": [["hostname", "IS", "absent"]]}'
	since 3 || return 0

	deploy <<-END
		id: /shop/vault
		mode: global
		cmd: exec sleep 99999
		cpus: 0.1
		mem: 32
		portDefinitions: []
		$(only 6 'locality: cluster')
		secrets: {current: {source: /shop/password}, first: {source: /shop/password, version: 1}, s3: {source: s3}}
		configs: {site: {source: /shop/site}}
		env:
		  PASSWORD: {secret: current}
		  SHOW: 'grep -RH . first s3 site/; echo PASSWORD=\$PASSWORD PROFILE_PASSWORD=\$PROFILE_PASSWORD'
		container:
		  type: MESOS
		  volumes:
		  - {containerPath: first, secret: first}
		  - {containerPath: s3, secret: s3}
		  - {containerPath: site, config: site}
	END
	deploy <<-END
		id: /shop/web
		args: [httpd, -f, -h, /uploads]
		cpus: 0.1
		mem: 32
		$(only 7 'cpuClass: batch')
		constraints: [[hostname, IS, voter1]]
		networks: [{mode: container, name: muster}]
		container:
		  docker: {image: "box:1"}
		  portMappings: [{name: http, containerPort: 80, labels: {VIP_0: "/shop/web-vip:80"}}]
		  volumes:
		  - {containerPath: /bin, hostPath: /var/lib/programs, mode: RO}
		  - {containerPath: /uploads, groupVolume: uploads}
		env: {SHOW: grep -H . /uploads/index.html /seed/file}
		healthChecks: [{protocol: TCP, intervalSeconds: 2}]
		expose: [{host: shop.example.org, port: http}, {host: internal.example.org, port: http, certificate: cluster}]
		publish: [{port: 8080, targetPort: 80, nodes: instances}]
		allowFrom: [/shop]
		aliases: [www]
		taskKillGracePeriodSeconds: 0.1
	END
	store web.shop /uploads/index.html
	local version
	for version in stable canary; do
		deploy --wait=false <<-END
			{id: /shop/api, cmd: exec sleep 99999, cpus: 0.1, mem: 32, portDefinitions: [], upgradeStrategy: {canary: 1},
			 constraints: [[hostname, IS, $worker]], env: {SHOW: echo $version}}
		END
		[ $version = canary ] || retry holds /v2/apps/shop/api '.app | .tasksRunning == 1 and .deployments == []'
	done
	retry holds /v2/apps/shop/api '.app.tasksRunning == 2'
	deploy --context ann <<-END
		{id: /team/report, cmd: exec sleep 99999, user: nobody, cpus: 0.1, mem: 32, portDefinitions: [], instances: 0,
		 resourceLimits: {cpus: 0.5, mem: 64}, container: {docker: {image: "team/tool:1"}}}
	END
	# From format 5 on, a group's image cannot get more access than the group has.
	since 5 || deploy <<-END
		{id: /tool, instances: 0, container: {docker: {image: "team/tool:1"},
		 volumes: [{containerPath: /bin, hostPath: /var/lib/programs, mode: RO}]}}
	END
}

run_jobs() {
	create_job <<-END
		{id: shop.extract, description: first version, run: {cmd: "true", cpus: 0.1, mem: 32}}
	END
	create_job <<-END
		id: shop.extract
		labels: {team: shop}
		run:
		  cmd: echo extracted >\$MESOS_SANDBOX/part-1
		  cpus: 0.1
		  mem: 32
		  restart: {policy: ON_FAILURE, activeDeadlineSeconds: 600}
		  $(only 3 'count: 2')
		  $(only 3 'parameters: {DAY: {default: today}}')
		  $(only 5 'parallelism: 1')
		schedules:
		- {id: leap-day, cron: "30 2 29 2 *", timezone: Europe/Oslo, startingDeadlineSeconds: 60,
		   concurrencyPolicy: FORBID}
	END
	create_job <<-END
		{id: shop.report, dependencies: [{id: shop.extract$(only 6 ', results: part-*')}],
		 run: {cmd: "true", cpus: 0.1, mem: 32}}
	END
	create_job <<<'{id: shop.broken, run: {cmd: "echo no such table >&2; exit 3", cpus: 0.1, mem: 32}}'
	create_job <<-END
		{id: shop.waiting, run: {cmd: "true", cpus: 0.1, mem: 32,
		 placement: {constraints: [{attribute: hostname, operator: EQ, value: absent}]}}}
	END
	local count
	for count in 1 2; do
		muster job start shop.extract
		retry holds /v1/jobs/shop.report?embed=history ".history.successCount == $count"
		muster job start shop.waiting
	done
	muster job start shop.broken
	retry holds /v1/jobs/shop.broken?embed=history '.history.failureCount == 1'
}

run_projects() {
	cp -r "$here/projects" .
	muster compose -f projects/blog/compose.yaml up
	store db.blog /own/rows /anonymous/rows /bind/rows /shared/rows
	muster compose -f projects/wiki/compose.yaml up
	store db.wiki /own/rows
}

# The control plane is never placed, because the label that it needs is removed.
create_kubernetes() {
	muster node set $worker --label control-plane=yes
	muster node deactivate $worker
	api /muster/v1/kubernetes -o /dev/null -d '{"name": "kubernetes", "image": "box:1", "members": 1,
		"controlPlane": {"onWorkers": true, "constraints": [["control-plane", "IS", "yes"]]}}'
	muster node set $worker --remove-label control-plane
	muster node reactivate $worker
}

configure_monitoring() {
	muster cluster webhook set ops $servers/hooks/webhook-password --severity critical
	since 5 || return 0
	muster cluster silence add --for 2000h --service /shop/unplaced --comment 'waits for its node'
}

configure_logins() {
	echo client-password >/var/lib/client-secret
	muster user sso set corp --issuer $servers/sso --client-id muster \
		--client-secret-file /var/lib/client-secret --scopes groups
	muster user sso rule set corp team --claim groups=team --role deployer --group /team
	muster user sso set ci --ci --issuer $servers/sso --client-id muster-ci
	muster user sso rule set ci shop --claim repository=acme/shop --role deployer --group /shop
}

# A snapshot replaces the log once 32 MiB have been written, and the last 64 entries remain.
compact_log() {
	local round version
	printf '{"space": "/filler", "name": "zeros", "value": "%s"}' "$(head -c 1000000 /dev/zero | base64 -w0)" \
		>/var/lib/filler
	for round in $(seq 35); do
		version=$(api /muster/v1/variables -d @/var/lib/filler | jq -r .version)
		api "/muster/v1/variables?space=/filler&name=zeros&version=$version" -X DELETE -o /dev/null
	done
	retry ls /var/lib/muster/quorum/snapshots/*/state.bin
}

populate() {
	if since 3; then add_users; else retry is_settled; fi
	configure_nodes
	share_resources
	muster run --name finished -- true
	run_framework
	since 2 || return 0
	store_variables
	store_secrets
	! since 3 || push_images
	run_stateful_services
	! since 5 || run_protected_service
	[ -z "$COMPACT" ] || compact_log
	run_services
	run_jobs
	! since 3 || muster volume csi register disk vol-1 --plugin ebs
	! since 3 || run_projects
	! since 4 || create_kubernetes
	! since 4 || configure_monitoring
	! since 5 || configure_logins
}

finish() {
	retry is_settled
	retry muster upgrade finish --adopt-defaults --yes
	retry holds /muster/v1/rollouts 'any(.[]; .kind == "settings" and .state == "complete")'
	retry is_settled
	run_protected_service
	# A user who had no variables gets those of the group.
	muster user add erin --role deployer --group /team | login erin
	set_variable erin 'stored by erin'
}

save() {
	rm -f join-token voter-token
	if since 3; then
		muster volume backup /shop/db db.tar.zst --index 0
		muster volume backup /shop/db --index 0
		muster secret key export secrets.key
	fi
	if since 5; then
		muster volume backup /shop/ledger ledger.tar.zst
		muster user token policy --max-ttl 3000d
	fi
	if since 2; then
		muster cluster snapshot key snapshot.key
		! since 5 || muster cluster snapshot schedule s3://backups/cluster --secret s3 --key snapshot.key
		muster cluster snapshot save snapshot.age --key snapshot.key
	fi
	muster cluster snapshot save snapshot $(only 8 --unencrypted)
}

"$1" </dev/null
