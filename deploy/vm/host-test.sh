#!/bin/bash
# Runs in host.sh's VM. Each step changes the machine under running services, and then undoes the change.
# After a reboot, the script runs again, and continues with the steps that remain in /steps.
set -eu
. /host-setup.sh
protected="lan $machine:2222 web $machine:2222 lan cache.muster:2222 lan $machine:8088"

step_systemd() {
	survives systemctl daemon-reload
	survives systemctl daemon-reexec
	survives muster task exec /web -- sh -c 'head -c 1 /dev/urandom >/dev/null && : </dev/ptmx'
	survives systemctl restart systemd-sysctl systemd-udevd
	survives udevadm trigger --settle --action add --subsystem-match net
}

step_resolved() {
	survives systemctl restart systemd-resolved
	survives systemctl reload-or-restart systemd-resolved # it can reload only from systemd 256 on
	survives resolvectl domain eth0 corp.example          # replaces the file behind /etc/resolv.conf
	systemctl stop systemd-resolved
	survives sh -c "echo nameserver $router >/etc/new; mv /etc/new /etc/resolv.conf"
	ln -sf /run/systemd/resolve/stub-resolv.conf /etc/resolv.conf
	survives systemctl start systemd-resolved
}

step_networkd() {
	! networkctl | grep muster | grep -v unmanaged || fail "systemd-networkd manages muster's devices"
	survives systemctl restart systemd-networkd
	touch /etc/systemd/network/20-wired.network
	survives networkctl reload
	survives networkctl reconfigure eth0
	ip link delete eth0
	survives create_uplink
}

step_networkmanager() {
	systemctl stop systemd-networkd.socket systemd-networkd
	ip address flush eth0
	systemctl start NetworkManager
	survives nmcli connection add type ethernet ifname eth0 con-name uplink ipv6.method disabled
	survives systemctl restart NetworkManager
	survives systemctl reload NetworkManager
	survives sh -ec 'nmcli networking off; nmcli networking on'
	! nmcli -t device | grep ^muster | grep -v unmanaged || fail "NetworkManager manages muster's devices"
	systemctl stop NetworkManager
	survives systemctl start systemd-networkd
}

step_firewalld() {
	systemctl start firewalld
	await 120 firewalld firewall-cmd --state
	follow_advice firewalld $protected
	survives firewall-cmd --reload
	survives firewall-cmd --complete-reload
	survives sh -ec 'systemctl restart firewalld; firewall-cmd --state'
	survives systemctl stop firewalld
}

# Here Docker starts after muster. The other order is part of the installation.
step_docker() {
	survives start_docker
	await 120 "doctor to find no problem next to Docker" no_advice
	survives systemctl restart docker
	check_docker_container
	survives systemctl reload docker
	survives timeout 300 docker run --rm nginx wget -qO- http://example.org
	survives sh -c 'iptables-save | iptables-restore'
	survives iptables -F DOCKER-USER
	check_docker_container
	survives stop_docker
}

enable_ufw() {
	ufw --force reset
	ufw default deny outgoing
	ufw allow out on eth0
	ufw --force enable
}

# follow_init_advice enables ufw, and runs only the commands that muster init prints.
follow_init_advice() {
	enable_ufw
	! example_paths >/tmp/last 2>&1 || fail "ufw blocks nothing"
	rm -rf /tmp/unused
	muster init --admin alice --dir /tmp/unused 2>&1 >/dev/null | grep '^  ufw ' | bash -ex
	await 180 "init's remedy for ufw to work" task_paths
	blocked lan $machine:2222
	pass "init's remedy for ufw"
}

step_ufw() {
	follow_init_advice
	enable_ufw
	follow_advice ufw $protected lan $machine:31000
	survives ufw reload
	ufw disable
	survives nft flush ruleset
}

step_iptables() {
	local chain
	iptables-legacy -A INPUT -i lo -j ACCEPT
	iptables-legacy -A OUTPUT -o lo -j ACCEPT
	iptables-legacy -A OUTPUT -o eth0 -j ACCEPT
	iptables-legacy -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
	for chain in INPUT FORWARD OUTPUT; do iptables-legacy -P $chain DROP; done
	follow_advice "legacy iptables" $protected lan $machine:31000
	for chain in INPUT FORWARD OUTPUT; do iptables-legacy -P $chain ACCEPT; done
	survives iptables-legacy -F
}

step_nftables() {
	nft -f - <<-EOF
		table inet filter {
			chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established accept; }
			chain forward { type filter hook forward priority 0; policy drop; }
			chain output { type filter hook output priority 0; policy drop; oifname {lo, eth0} accept; }
		}
	EOF
	follow_advice nftables $protected lan $machine:31000
	{ echo flush ruleset && nft list ruleset; } >/etc/nftables.conf
	survives systemctl restart nftables
	sed -i 's/\. 8001/. 8009/g' /etc/nftables.conf # as if it had been saved before an update of the service
	survives systemctl reload nftables
	await 60 "a warning about the saved tables" advice
	run_advice 1
	! grep cgroup /etc/nftables.conf || fail "the saved firewall would not load at boot"
	survives systemctl reload nftables
	survives systemctl stop nftables
}

# A VPN client, here like Tailscale with an exit node, overrides the main routing table with a default route.
step_vpn() {
	ip route add default via $router table 52
	survives ip rule add priority 5270 table 52
	survives ip rule delete priority 5270
}

# reboot_with_docker STEP reboots the machine with Docker, muster and their containers, and continues with STEP.
reboot_with_docker() {
	systemctl enable -q docker
	start_lan_at_boot
	echo "$1 $(</steps)" >/steps
	touch /run/rebooting /rebooted
	echo "VM: rebooting"
	systemctl reboot
	exit
}

step_reboot() {
	survives start_docker
	reboot_with_docker after_reboot
}

step_after_reboot() {
	await 600 "the services after the reboot" all_paths
	tasks >/tmp/tasks
	check_docker_container
	pass "a reboot with Docker"
}

step_reboot_ufw() {
	survives start_docker
	follow_init_advice
	reboot_with_docker after_reboot_ufw
}

step_after_reboot_ufw() {
	await 600 "the services after the reboot" task_paths
	tasks >/tmp/tasks
	ufw status | grep -qx 'Status: active' || fail "ufw did not start"
	blocked lan $machine:2222
	check_docker_container
	pass "a reboot with Docker and ufw"
	ufw disable
	survives stop_docker
}

# This step must be the last.
step_removal() {
	survives start_docker
	iptables -S DOCKER-USER | grep muster || fail "there are no rules to remove"
	dpkg -r muster >/dev/null
	! { iptables-save && ip6tables-save && nft list ruleset; } | grep muster ||
		fail "the package's removal left rules behind"
	await 60 "Docker's container" reaches lan $machine:9000
	pass "the package's removal next to Docker"
}

# install_next_to_docker follows the README on a machine where Docker already runs a container.
install_next_to_docker() {
	start_lan
	start_docker
	start_cluster
	start_example
	await 180 "the README's example" example_paths
	start_services
	check_docker_container
	pass "the README's example next to Docker"
	survives stop_docker
}

if [ -e /rebooted ]; then
	start_lan_daemon
else
	grep -q . /steps || echo systemd resolved networkd networkmanager firewalld docker ufw iptables nftables vpn \
		reboot reboot_ufw removal >/steps
	install_next_to_docker
fi
while read -r step remaining </steps && [ -n "$step" ]; do
	echo "$remaining" >/steps
	"step_$step"
done
