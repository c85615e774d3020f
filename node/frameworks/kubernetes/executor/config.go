package executor

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"muster/node/frameworks/kubernetes/protocol"
)

const (
	containerdConfigPath  = configDir + "/containerd.toml"
	cniConfigPath         = configDir + "/cni/muster.conflist"
	kubeletConfigPath     = configDir + "/kubelet.json"
	kubeletKubeconfigPath = configDir + "/kubelet.kubeconfig"
	proxyKubeconfigPath   = configDir + "/proxy.kubeconfig"
	corefilePath          = configDir + "/Corefile"

	kubeletHealthAddress = "127.0.0.1:10248"
	proxyHealthAddress   = "127.0.0.1:10256"

	clusterDomain = "cluster.local"
	maxPods       = 110 // the kubelet's default
)

var (
	containerdCommand = []string{"containerd", "--config", containerdConfigPath}
	dnsCommand        = []string{"coredns", "-conf", corefilePath}
)

// object is a JSON object.
type object = map[string]any

// componentConfig generates the configuration files and command lines of the node's components.
type componentConfig struct {
	protocol.NodeConfig
	address     string       // the node's IP address
	subnet      netip.Prefix // addresses of the pods
	reserved    capacity     // not allocatable to pods
	oomScoreAdj int64        // of the container; the components would otherwise lower theirs
}

// files returns the content of all configuration files, by path.
func (c componentConfig) files() (map[string]string, error) {
	files := map[string]string{containerdConfigPath: containerdConfig, corefilePath: c.corefile()}
	for path, content := range map[string]object{
		cniConfigPath:         c.cniConfig(),
		kubeletConfigPath:     c.kubeletConfig(),
		kubeletKubeconfigPath: c.kubeconfig(kubeletCertFile),
		proxyKubeconfigPath:   c.kubeconfig(proxyCertFile),
	} {
		text, err := json.MarshalIndent(content, "", "  ")
		if err != nil {
			return nil, fmt.Errorf("encode %s: %w", path, err)
		}
		files[path] = string(text)
	}
	return files, nil
}

// kubeconfig refers to its credentials by file name, which makes clients reload a renewed certificate.
func (c componentConfig) kubeconfig(certFile string) object {
	named := func(kind string, value object) []object { return []object{{"name": "default", kind: value}} }
	return object{
		"apiVersion":      "v1",
		"kind":            "Config",
		"clusters":        named("cluster", object{"server": c.APIServer, "certificate-authority": caFile}),
		"users":           named("user", object{"client-certificate": certFile, "client-key": keyFile}),
		"contexts":        named("context", object{"cluster": "default", "user": "default"}),
		"current-context": "default",
	}
}

func (c componentConfig) kubeletCommand() []string {
	var labels []string
	for key, value := range c.Labels {
		labels = append(labels, key+"="+value)
	}
	slices.Sort(labels)
	return []string{
		"kubelet", "--config=" + kubeletConfigPath, "--kubeconfig=" + kubeletKubeconfigPath,
		"--hostname-override=" + c.Name, "--node-ip=" + c.address, "--node-labels=" + strings.Join(labels, ","),
	}
}

func (c componentConfig) kubeletConfig() object {
	podAddresses := int64(1)<<(32-c.subnet.Bits()) - 3 // without the network, gateway and broadcast addresses
	return object{
		"apiVersion": "kubelet.config.k8s.io/v1beta1",
		"kind":       "KubeletConfiguration",

		"authentication":    object{"x509": object{"clientCAFile": filepath.Join(configDir, caFile)}},
		"tlsCertFile":       filepath.Join(configDir, kubeletCertFile),
		"tlsPrivateKeyFile": filepath.Join(configDir, keyFile),

		"containerRuntimeEndpoint": "unix://" + containerdSocket,
		"serializeImagePulls":      false,
		"cgroupDriver":             "cgroupfs",
		"failCgroupV1":             false,
		"failSwapOn":               false,
		"protectKernelDefaults":    true, // fail rather than change a sysctl that maskSysctls does not cover
		"oomScoreAdj":              c.oomScoreAdj,

		"clusterDomain": clusterDomain,
		"clusterDNS":    []string{c.address},

		"maxPods":      min(maxPods, podAddresses),
		"podPidsLimit": podPidsLimit,
		"systemReserved": object{
			"cpu": fmt.Sprintf("%dm", c.reserved.milliCPUs), "memory": fmt.Sprint(c.reserved.memory),
		},

		// The agent deletes old sandboxes and images when 10% of the disk is free, and kills containers at 5%.
		// Pods are evicted in between. The defaults would evict them while the disk holds only garbage.
		"imageGCHighThresholdPercent": 90,
		"imageGCLowThresholdPercent":  88,
		"evictionHard": object{
			"memory.available": "100Mi", "nodefs.available": "6%", "imagefs.available": "6%", "nodefs.inodesFree": "2%",
		},
		"evictionPressureTransitionPeriod": "30s",
	}
}

func (c componentConfig) proxyCommand() []string {
	return []string{
		"kube-proxy", "--kubeconfig=" + proxyKubeconfigPath, "--hostname-override=" + c.Name,
		"--proxy-mode=nftables", "--bind-address=" + c.address, "--cluster-cidr=" + c.subnet.String(),
		fmt.Sprint("--oom-score-adj=", c.oomScoreAdj),
		// Zero leaves the conntrack sysctls unchanged. The table size applies to the whole machine.
		"--conntrack-max-per-core=0", "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0",
	}
}

// corefile forwards names outside of Kubernetes to the container's resolver, which is muster's DNS server.
// There is no Service kube-dns, but proxies such as nginx are commonly configured with its name as their resolver.
func (c componentConfig) corefile() string {
	return fmt.Sprintf(`. {
	bind %[1]s
	errors
	hosts /dev/null kube-dns.kube-system.svc.%[2]s {
		%[1]s kube-dns.kube-system.svc.%[2]s
		ttl 5
		no_reverse
		reload 0
		fallthrough
	}
	kubernetes %[2]s in-addr.arpa ip6.arpa {
		kubeconfig %[3]s default
		pods insecure
		fallthrough in-addr.arpa ip6.arpa
	}
	forward . /etc/resolv.conf
	loadbalance
}
`, c.address, clusterDomain, proxyKubeconfigPath)
}
