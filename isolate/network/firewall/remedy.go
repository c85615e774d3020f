package firewall

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Ports are the ports of the machine that the cluster needs.
type Ports struct {
	Mesh  int
	Tasks []Range // the ports that tasks in the host's network are assigned
}

// Range is an inclusive range of ports.
type Range struct{ First, Last uint64 }

// forContainers lists the machine's ports that containers need: DNS, and the ports of tasks. The separator stands
// between the ends of a range.
func (p Ports) forContainers(separator string) []string {
	ports := []string{"53"}
	for _, r := range p.Tasks {
		if r.First == r.Last {
			ports = append(ports, fmt.Sprint(r.First))
		} else {
			ports = append(ports, fmt.Sprint(r.First, separator, r.Last))
		}
	}
	return ports
}

// multiportLists splits the ports for containers into lists for iptables' multiport match, which ufw also uses.
func (p Ports) multiportLists() (lists []string) {
	const maxRanges = 7 // a list holds 15 ports, and a range counts as two
	for ports := range slices.Chunk(p.forContainers(":"), maxRanges) {
		lists = append(lists, strings.Join(ports, ","))
	}
	return lists
}

// Remedy returns advice with the shell commands that let the cluster's traffic pass the chain. The commands accept
// everything from the tunnel, because muster's own rules admit only traffic to tasks there. To other machines, they
// open only the mesh port. A second command shows how to open the port of a service.
func (c Chain) Remedy(p Ports) string {
	var commands []string
	var openPort, note string
	switch c.tool {
	case ufw:
		commands, openPort = c.ufwCommands(p)
	case firewalld:
		commands, openPort = firewalldCommands(p)
	case iptables, iptablesLegacy:
		commands, openPort = c.iptablesCommands(p)
		note = ", now and at every boot"
	case nft:
		if !plainName.MatchString(c.table + c.name) {
			return "accept packets from and to the interfaces muster* in that chain"
		}
		commands, openPort = c.nftCommands(p)
		note = ", and add these rules to the firewall's configuration file"
	}
	text := "run `" + strings.Join(commands, "; ") + "`" + note
	switch {
	case openPort == "":
		return text
	case c.hook == forward && c.tool == ufw: // ufw cannot match the port before its translation
		return text + ". To open all host ports that are mapped to one container port, in any service, run `" + openPort + "`"
	case c.hook == forward && c.tool != firewalld:
		return text + ". To open a mapped host port to other machines, run `" + openPort + "`"
	}
	return text + ". To open a published port or the ingress to other machines, run `" + openPort + "`"
}

// plainName matches the names that are safe in a shell command.
var plainName = regexp.MustCompile(`^[\w.-]+$`)

var protocols = []string{"tcp", "udp"}

func (c Chain) ufwCommands(p Ports) (commands []string, openPort string) {
	switch c.hook {
	case forward: // ufw accepts replies by itself
		return []string{"ufw route allow in on muster+"}, "ufw route allow out on muster-+ to any port CONTAINER_PORT proto tcp"
	case output:
		return []string{"ufw allow out on muster+", fmt.Sprint("ufw allow out ", p.Mesh)}, ""
	default:
		commands = []string{fmt.Sprint("ufw allow ", p.Mesh), "ufw allow in on muster0"}
		for _, protocol := range protocols {
			for _, ports := range p.multiportLists() {
				commands = append(commands, fmt.Sprintf("ufw allow in on muster-+ to any port %s proto %s", ports, protocol))
			}
		}
		return commands, "ufw allow PORT/tcp"
	}
}

// firewalldCommands covers all hooks. As in libvirt's zone, the target accepts forwarded packets, and the last rule
// rejects those for the machine itself.
func firewalldCommands(p Ports) (commands []string, openPort string) {
	const change, reload = "firewall-cmd --permanent ", "firewall-cmd --reload"
	addPorts := func(ports ...string) string {
		var options []string
		for _, port := range ports {
			options = append(options, "--add-port="+port+"/tcp", "--add-port="+port+"/udp")
		}
		return strings.Join(options, " ")
	}
	return []string{
		change + addPorts(fmt.Sprint(p.Mesh)),
		change + "--zone=trusted --add-interface=muster0",
		change + "--new-zone=muster",
		change + "--zone=muster --set-target=ACCEPT",
		change + "--zone=muster --add-interface=muster-+",
		change + "--zone=muster --add-rich-rule='rule priority=32767 reject'",
		change + "--zone=muster " + addPorts(p.forContainers("-")...),
		reload,
	}, change + "--add-port=PORT/tcp; " + reload
}

func (c Chain) iptablesCommands(p Ports) (commands []string, openPort string) {
	accept := func(format string, args ...any) string {
		return fmt.Sprintf("%s -I %s %s -j ACCEPT", c.tool, c.name, fmt.Sprintf(format, args...))
	}
	mesh := []string{accept("-p tcp --dport %d", p.Mesh), accept("-p udp --dport %d", p.Mesh)}
	switch c.hook {
	case forward:
		return []string{accept("-i muster+"), accept("-o muster+ -m conntrack --ctstate ESTABLISHED,RELATED")},
			accept("-o muster-+ -p tcp -m conntrack --ctorigdstport HOST_PORT")
	case output:
		return append(mesh, accept("-o muster+")), ""
	default:
		commands = append(mesh, accept("-i muster0"))
		for _, protocol := range protocols {
			for _, ports := range p.multiportLists() {
				commands = append(commands, accept("-i muster-+ -p %s -m multiport --dports %s", protocol, ports))
			}
		}
		return commands, accept("-p tcp --dport PORT")
	}
}

func (c Chain) nftCommands(p Ports) (commands []string, openPort string) {
	accept := func(match string) string { return fmt.Sprintf("nft 'insert rule %s %s accept'", c, match) }
	const toPort = "meta l4proto {tcp, udp} th dport "
	mesh := accept(fmt.Sprint(toPort, p.Mesh))
	switch c.hook {
	case forward:
		return []string{accept(`iifname "muster*"`), accept(`oifname "muster*" ct state established,related`)},
			accept(`oifname "muster-*" meta l4proto tcp ct original proto-dst HOST_PORT`)
	case output:
		return []string{mesh, accept(`oifname "muster*"`)}, ""
	default:
		fromContainers := `iifname "muster-*" ` + toPort + "{" + strings.Join(p.forContainers("-"), ", ") + "}"
		return []string{mesh, accept(`iifname "muster0"`), accept(fromContainers)}, accept("tcp dport PORT")
	}
}
