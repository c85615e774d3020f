package nft

import (
	"errors"
	"fmt"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// ownRule is the user data of every rule: one attribute (type, length, value) of a type that nft ignores. A rule that
// nft has saved and loaded again lacks it, which reveals that the table's sets may be outdated.
const ownRule = "\xf0\x06muster"

// Diff describes one way in which the kernel's table differs from the expected one, or returns "". It compares the
// number of rules in each chain, and requires at least the given number of elements in each set. It cannot compare the
// rules themselves, because the kernel returns them in another form than it accepts.
func (t Table) Diff(chains []Chain, elements map[string]int) (string, error) {
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	if err != nil {
		return "", fmt.Errorf("read nftables table %s: %w", t.Name, err)
	}
	defer conn.Close()
	rules, foreign, err := t.countRules(conn)
	if err != nil {
		return "", err
	}
	for _, c := range chains {
		if got, want := rules[c.Name], len(c.Rules); got != want {
			return fmt.Sprintf("chain %s of nftables table %s has %d rules instead of %d", c.Name, t.Name, got, want), nil
		}
	}
	if foreign > 0 {
		return fmt.Sprintf("nftables table %s has %d rules that another program has loaded", t.Name, foreign), nil
	}
	for set, want := range elements {
		got := 0
		// A dump can miss elements while the kernel resizes the set.
		for attempt := 0; got < want && attempt < 2; attempt++ {
			if got, err = t.countElements(conn, set); err != nil {
				return "", err
			}
		}
		if got < want {
			return fmt.Sprintf("set %s of nftables table %s has %d elements instead of %d", set, t.Name, got, want), nil
		}
	}
	return "", nil
}

func (t Table) countRules(conn *netlink.Conn) (byChain map[string]int, foreign int, err error) {
	filter, byChain := netlink.NewAttributeEncoder(), map[string]int{}
	filter.String(unix.NFTA_RULE_TABLE, t.Name)
	err = t.dump(conn, unix.NFT_MSG_GETRULE, filter, func(a *netlink.AttributeDecoder) {
		if a.Type() == unix.NFTA_RULE_CHAIN {
			byChain[a.String()]++
			foreign++
		} else if a.Type() == unix.NFTA_RULE_USERDATA && string(a.Bytes()) == ownRule {
			foreign--
		}
	})
	return byChain, foreign, err
}

func (t Table) countElements(conn *netlink.Conn, set string) (count int, err error) {
	filter := netlink.NewAttributeEncoder()
	filter.String(unix.NFTA_SET_ELEM_LIST_TABLE, t.Name)
	filter.String(unix.NFTA_SET_ELEM_LIST_SET, set)
	err = t.dump(conn, unix.NFT_MSG_GETSETELEM, filter, func(a *netlink.AttributeDecoder) {
		if a.Type() == unix.NFTA_SET_ELEM_LIST_ELEMENTS {
			a.Nested(func(list *netlink.AttributeDecoder) error {
				count += list.Len()
				return nil
			})
		}
	})
	return count, err
}

// dump calls visit for each attribute of each object that matches filter. A missing table or set has no objects.
func (t Table) dump(
	conn *netlink.Conn, request netlink.HeaderType, filter *netlink.AttributeEncoder, visit func(*netlink.AttributeDecoder),
) error {
	attributes, err := filter.Encode()
	if err != nil {
		return err
	}
	header := []byte{byte(t.Family), unix.NFNETLINK_V0, 0, 0} // struct nfgenmsg
	replies, err := conn.Execute(netlink.Message{
		Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | request, Flags: netlink.Request | netlink.Dump},
		Data:   append(header, attributes...),
	})
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("read nftables table %s: %w", t.Name, err)
	}
	for _, m := range replies {
		if m.Header.Flags&netlink.DumpInterrupted != 0 {
			return fmt.Errorf("read nftables table %s: %w", t.Name, unix.EINTR)
		}
		a, err := netlink.NewAttributeDecoder(m.Data[min(len(header), len(m.Data)):])
		for ; err == nil && a.Next(); err = a.Err() {
			visit(a)
		}
		if err != nil {
			return fmt.Errorf("decode nftables table %s: %w", t.Name, err)
		}
	}
	return nil
}
