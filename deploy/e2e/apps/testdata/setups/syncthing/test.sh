# Syncthing shares a folder with a peer on another machine, which dials the published port over IPv6.
batch=second # has IPv6

server=$NODE:8384
peer=127.0.0.1:8384
folder=/var/syncthing/shared

api() { http -H 'X-API-Key: example' "$1/rest/$2" "${@:3}"; }

prepare() {
	unpack_image
	STGUIAPIKEY=example STGUIADDRESS=$peer outside sh -c '/entrypoint & while [ ! -e /stop ]; do sleep 1; done' \
		</dev/null >peer.log 2>&1 &
}

clean_up() { [ ! -d .root ] || { touch .root/stop && flock .root true; }; }

# share API OTHER_API OTHER_ADDRESS adds the other device, and shares the folder with it.
share() {
	local id
	id=$(api "$2" system/status | jq -e .myID)
	api "$1" config/devices -d "{\"deviceID\": $id, \"addresses\": [\"$3\"]}"
	api "$1" config/folders -d "{\"id\": \"shared\", \"path\": \"$folder\", \"devices\": [{\"deviceID\": $id}]}"
}

initialize() {
	share "$server" $peer dynamic
	share $peer "$server" "tcp://[$NODE6]:22000"
}

# After repeated disconnections, the peer would wait for a minute before it dials again.
redial() {
	api $peer system/connections | jq -e 'any(.connections[]; .connected)' && return
	api $peer system/pause -X POST
	api $peer system/resume -X POST
}

# Each side writes a file, which the other must receive.
write() {
	redial
	echo "$1" >".root$folder/from-peer-$1"
	api $peer 'db/scan?folder=shared' -X POST
	inside -u syncthing syncthing sh -c "echo $1 >$folder/from-server-$1"
	api "$server" 'db/scan?folder=shared' -X POST
	inside syncthing cat "$folder/from-peer-$1"
	cat ".root$folder/from-server-$1"
}

read_all() { api "$server" 'db/browse?folder=shared'; }
