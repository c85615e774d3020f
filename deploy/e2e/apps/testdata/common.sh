# Functions for the test.sh of every set-up. See ../README.md.

compose() { $COMPOSE "$@"; }
inside() { compose exec -T "$@"; }
http() { curl -sS --fail-with-body --noproxy '*' --connect-timeout 3 --max-time 50 "$@"; }

# expect REGEXP fails unless a line of its input matches.
expect() {
	local text
	text=$(tr -d '\r')
	grep -Eq -- "$1" <<<"$text" || { echo "got '${text:0:1500}', want a match for '$1'" >&2; return 1; }
}

# These functions compare the containers of the given services, or of all, with those of an earlier time.
save_containers() { compose ps -q "$@" | sort | grep . >.containers; }
same_containers() { compose ps -q "$@" | sort | diff .containers -; }
new_containers() { compose ps -q "$@" | sort | comm -12 .containers - | diff /dev/null -; }

# unpack_image lets outside run the programs of the set-up's only image on $LAN_HOST, as a client or a peer. Their
# processes exit with the first one, and hold a lock on .root until then.
unpack_image() {
	local layer
	mkdir -p .root/dev
	for layer in $(jq -r '.[0].Layers[]' "$IMAGES/manifest.json"); do
		tar -xf "$IMAGES/$layer" -C .root --numeric-owner
	done
	cp -a /dev/{null,urandom} .root/dev
}
outside() { flock --shared .root unshare --pid --kill-child --root=.root --mount-proc "$@"; }

up() { compose up -d --wait; }

# allow_in_settings expects muster to reject the project, and runs the settings command that up prints. That restarts
# daemons, so call it only in prepare.
allow_in_settings() {
	[ "$ENGINE" = muster ] || return 0
	exec 9<.. && flock 9
	(! up 2>&1) | tee /dev/stderr | grep -o 'node settings set .*' >.allow
	eval "$MUSTER $(<.allow)"
}

disrupt_restart() { compose restart; }

disrupt_update() {
	save_containers
	{
		echo services:
		printf '  %s: {environment: {REVISION: "2"}}\n' $SERVICES
	} >compose.override.yaml
	up
	new_containers
}

# A failed project is stopped, because a crash loop would slow down the others.
describe_and_stop() {
	compose ps -a
	compose logs --tail 8 2>&1
	compose stop -t 0 >&2
}

# A set-up may replace these hooks.
prepare() { :; }
initialize() { :; }
before_reboot() { :; }
after_reboot() { :; }
clean_up() { :; }
