#!/bin/sh
# The first process of a plain Kubernetes node's container. Node 1 also runs the control plane.
set -eu
address=198.18.0.$NUMBER
score=$(cat /proc/self/oom_score_adj)
start() { while :; do "$@" || sleep 2; done >"/$1.log" 2>&1 & }

# The kubelet requires these values. Files cover them, so that the machine's stay unchanged.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
	kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
	echo "${setting#*=}" >"/run/${setting##*/}"
	mount --bind "/run/${setting##*/}" "/proc/sys/${setting%=*}"
done
mount --make-rshared /
if [ -e /sys/fs/cgroup/cgroup.controllers ]; then
	mkdir /sys/fs/cgroup/init
	echo 1 >/sys/fs/cgroup/init/cgroup.procs
	sed 's/[a-z]\+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
fi
for other in 1 2 3; do
	[ $other = "$NUMBER" ] || ip route add 10.244.$other.0/24 via 198.18.0.$other
done

mkdir -p /etc/cni/net.d /etc/containerd/certs.d/_default
touch /etc/resolv.conf
echo '127.0.0.1 localhost' >/etc/hosts
echo "server = '$REGISTRY'" >/etc/containerd/certs.d/_default/hosts.toml
cat >/etc/containerd/config.toml <<END
version = 3
[plugins.'io.containerd.cri.v1.images']
registry = {config_path = '/etc/containerd/certs.d'}
pinned_images = {sandbox = 'registry.k8s.io/pause:3.10.2'}
[plugins.'io.containerd.cri.v1.runtime']
restrict_oom_score_adj = true
disable_apparmor = true
END
cat >/etc/cni/net.d/plain.conflist <<END
{"cniVersion": "0.4.0", "name": "plain", "plugins": [
  {"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.244.$NUMBER.0/24", "routes": [{"dst": "0.0.0.0/0"}]}},
  {"type": "portmap", "capabilities": {"portMappings": true}}]}
END
cat >/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: /ca.pem}}
clusterDomain: cluster.local
clusterDNS: [$address]
failSwapOn: false
failCgroupV1: false
protectKernelDefaults: true
oomScoreAdj: $score
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 100Mi}
END
cat >/Corefile <<END
. {
	kubernetes cluster.local in-addr.arpa {
		kubeconfig /kubeconfig default
	}
}
END

if [ "$NUMBER" = 1 ]; then
	start etcd
	start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --allow-privileged --authorization-mode=RBAC \
		--service-cluster-ip-range=10.96.0.0/16 --kubelet-preferred-address-types=InternalIP \
		--client-ca-file=/ca.pem --tls-cert-file=/admin.pem --tls-private-key-file=/admin.pem \
		--kubelet-client-certificate=/admin.pem --kubelet-client-key=/admin.pem --service-account-issuer=plain \
		--service-account-key-file=/admin.pem --service-account-signing-key-file=/admin.pem
	start kube-controller-manager --kubeconfig=/kubeconfig --leader-elect=false --root-ca-file=/ca.pem
	start kube-scheduler --kubeconfig=/kubeconfig --leader-elect=false
fi
start containerd
start kubelet --kubeconfig=/kubeconfig --config=/kubelet.yaml --node-ip="$address"
start kube-proxy --kubeconfig=/kubeconfig --proxy-mode=nftables --cluster-cidr=10.244.0.0/16 --oom-score-adj="$score" \
	--conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
start coredns
wait
