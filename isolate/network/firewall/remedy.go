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
	API   int     // 0 if it is to stay closed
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

// appendAPI appends the command that opens the API's port, if there is one. format has a verb for the port.
func (p Ports) appendAPI(commands []string, format string) []string {
	if p.API == 0 {
		return commands
	}
	return append(commands, fmt.Sprintf(format, p.API))
}

// multiportLists splits the ports for containers into lists for iptables' multiport match, which ufw also uses.
func (p Ports) multiportLists() (lists []string) {
	const maxRanges = 7 // a list holds 15 ports, and a range counts as two
	for ports := range slices.Chunk(p.forContainers(":"), maxRanges) {
		lists = append(lists, strings.Join(ports, ","))
	}
	return lists
}

// Advice describes how to let the cluster's traffic pass a chain. The commands accept everything from the tunnel,
// because muster's own rules admit only traffic to tasks there. To other machines, they open only the ports of the mesh
// and the API. They keep the unpublished ports of Docker's containers closed, which only the chain's policy may protect.
type Advice struct {
	Firewall string   // the firewall's name, for use in a sentence
	Commands []string // empty if the chain's name is not safe in a shell command
	Persist  string   // how to keep their effect after a reboot; empty if the firewall does that

	OpenPurpose  string   // the effect of OpenCommands, as in "To open a port"
	OpenCommands []string // templates that open the port of a service; may be empty
}

// Advice returns the commands for the chain's tool.
func (c Chain) Advice(p Ports) Advice {
	a := Advice{Firewall: "the firewall chain " + c.String()}
	if c.docker {
		a.Firewall = "Docker's firewall"
	}
	switch c.tool {
	case ufw:
		a.Firewall = "ufw"
		a.Commands, a.OpenCommands = c.ufwCommands(p)
	case firewalld:
		a.Firewall = "firewalld"
		a.Commands, a.OpenCommands = firewalldCommands(p)
	case iptables, iptablesLegacy:
		a.Commands, a.OpenCommands = c.iptablesCommands(p)
		a.Persist = "now and at every boot"
	case nft:
		if plainName.MatchString(c.table + c.name) {
			a.Commands, a.OpenCommands = c.nftCommands(p)
			a.Persist = "and add these rules to the firewall's configuration file"
		}
	}
	switch {
	case c.hook == forward && c.tool == ufw: // ufw cannot match the port before its translation
		a.OpenPurpose = "To open all host ports that are mapped to one container port, in any service"
	case c.hook == forward && c.tool != firewalld:
		a.OpenPurpose = "To open a mapped host port to other machines"
	default:
		a.OpenPurpose = "To open a published port or the ingress to other machines"
	}
	return a
}

// Remedy returns the chain's Advice as one line.
func (c Chain) Remedy(p Ports) string {
	a := c.Advice(p)
	if len(a.Commands) == 0 {
		return "accept packets from and to the interfaces muster* in that chain"
	}
	text := "run `" + strings.Join(a.Commands, "; ") + "`"
	if c.docker {
		text = "Docker drops forwarded packets by default. Set docker_user_rules to true and restart the daemon, " +
			"so that muster maintains an exception. Or " + text
	}
	if a.Persist != "" {
		text += ", " + a.Persist
	}
	if len(a.OpenCommands) > 0 {
		text += ". " + a.OpenPurpose + ", run `" + strings.Join(a.OpenCommands, "; ") + "`"
	}
	return text
}

// plainName matches the names that are safe in a shell command.
var plainName = regexp.MustCompile(`^[\w.-]+$`)

var protocols = []string{"tcp", "udp"}

func (c Chain) ufwCommands(p Ports) (commands, openPort []string) {
	switch c.hook {
	case forward: // ufw accepts replies by itself, and Docker's earlier rules accept its published ports
		for _, bridge := range c.dockerBridges {
			commands = append(commands, "ufw route deny in on muster+ out on "+bridge)
		}
		return append(commands, "ufw route allow in on muster+"),
			[]string{"ufw route allow out on muster-+ to any port CONTAINER_PORT proto tcp"}
	case output:
		return []string{"ufw allow out on muster+", fmt.Sprint("ufw allow out ", p.Mesh)}, nil
	default:
		commands = []string{fmt.Sprint("ufw allow ", p.Mesh), "ufw allow in on muster0"}
		for _, protocol := range protocols {
			for _, ports := range p.multiportLists() {
				commands = append(commands, fmt.Sprintf("ufw allow in on muster-+ to any port %s proto %s", ports, protocol))
			}
		}
		return p.appendAPI(commands, "ufw allow %d/tcp"), []string{"ufw allow PORT/tcp"}
	}
}

// firewalldCommands covers all hooks. As in libvirt's zone, the target accepts forwarded packets, and the last rule
// rejects those for the machine itself.
func firewalldCommands(p Ports) (commands, openPort []string) {
	const change, reload = "firewall-cmd --permanent ", "firewall-cmd --reload"
	addPorts := func(ports ...string) string {
		var options []string
		for _, port := range ports {
			options = append(options, "--add-port="+port+"/tcp", "--add-port="+port+"/udp")
		}
		return strings.Join(options, " ")
	}
	commands = []string{
		change + addPorts(fmt.Sprint(p.Mesh)),
		change + "--zone=trusted --add-interface=muster0",
		change + "--new-zone=muster",
		change + "--zone=muster --set-target=ACCEPT",
		change + "--zone=muster --add-interface=muster-+",
		change + "--zone=muster --add-rich-rule='rule priority=32767 reject'",
		change + "--zone=muster " + addPorts(p.forContainers("-")...),
	}
	commands = p.appendAPI(commands, change+"--add-port=%d/tcp")
	return append(commands, reload), []string{change + "--add-port=PORT/tcp", reload}
}

func (c Chain) iptablesCommands(p Ports) (commands, openPort []string) {
	accept := func(format string, args ...any) string {
		return fmt.Sprintf("%s -I %s %s -j ACCEPT", c.tool, c.name, fmt.Sprintf(format, args...))
	}
	mesh := []string{accept("-p tcp --dport %d", p.Mesh), accept("-p udp --dport %d", p.Mesh)}
	switch c.hook {
	case forward:
		commands = []string{accept("-i muster+"), accept("-o muster+ -m conntrack --ctstate ESTABLISHED,RELATED")}
		for _, bridge := range c.dockerBridges { // inserted last, so that they come first
			commands = append(commands, fmt.Sprintf("%s -I %s -i muster+ -o %s -m conntrack ! --ctstate "+
				"DNAT,ESTABLISHED,RELATED -j DROP", c.tool, c.name, bridge))
		}
		return commands, []string{accept("-o muster-+ -p tcp -m conntrack --ctorigdstport HOST_PORT")}
	case output:
		return append(mesh, accept("-o muster+")), nil
	default:
		commands = append(mesh, accept("-i muster0"))
		for _, protocol := range protocols {
			for _, ports := range p.multiportLists() {
				commands = append(commands, accept("-i muster-+ -p %s -m multiport --dports %s", protocol, ports))
			}
		}
		return p.appendAPI(commands, accept("-p tcp --dport %%d")), []string{accept("-p tcp --dport PORT")}
	}
}

func (c Chain) nftCommands(p Ports) (commands, openPort []string) {
	accept := func(match string) string { return fmt.Sprintf("nft 'insert rule %s %s accept'", c, match) }
	const toPort = "meta l4proto {tcp, udp} th dport "
	mesh := accept(fmt.Sprint(toPort, p.Mesh))
	switch c.hook {
	case forward:
		return []string{accept(`iifname "muster*"`), accept(`oifname "muster*" ct state established,related`)},
			[]string{accept(`oifname "muster-*" meta l4proto tcp ct original proto-dst HOST_PORT`)}
	case output:
		return []string{mesh, accept(`oifname "muster*"`)}, nil
	default:
		fromContainers := `iifname "muster-*" ` + toPort + "{" + strings.Join(p.forContainers("-"), ", ") + "}"
		commands = []string{mesh, accept(`iifname "muster0"`), accept(fromContainers)}
		return p.appendAPI(commands, accept("tcp dport %d")), []string{accept("tcp dport PORT")}
	}
}
