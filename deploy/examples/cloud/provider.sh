#!/bin/sh
# Lists, adds and removes machines at Hetzner Cloud. Replace the three commands for another provider.
# Viewers can read the job's log, so no command may print a password or token.
set -eu
export HCLOUD_TOKEN="$PROVIDER_TOKEN"
image=12345678 # a snapshot of a machine on which muster is installed, but has not joined a cluster
ssh_key=admin  # a key from `hcloud ssh-key list`; without one, Hetzner creates a root password and hcloud prints it

case $1 in
list)
	hcloud server list --selector "muster-pool=$POOL" --output noheader --output columns=name
	;;
add)
	hcloud server create --name "$2" --label "muster-pool=$POOL" --type cx23 --image $image --ssh-key "$ssh_key" \
		--user-data-from-file - >/dev/null <<-END
		#!/bin/sh
		muster join --name $2 $JOIN_TOKEN && systemctl enable --now muster
	END
	;;
remove)
	hcloud server delete "$2"
	;;
esac
