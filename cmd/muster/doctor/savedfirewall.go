package doctor

import (
	"errors"
	"io/fs"
	"os"
	"regexp"
)

// firewallFiles are the files from which distributions load nftables rules at boot.
var firewallFiles = []string{"/etc/nftables.conf", "/etc/sysconfig/nftables.conf", "/etc/nftables.nft"}

const savedTable = `^table [a-z0-9]* muster.* [{]$`

// examineSavedFirewall warns of files that contain muster's tables. The tables name cgroups that do not exist at boot,
// and nft then rejects the whole file.
func examineSavedFirewall(files []string) (found []finding) {
	pattern := regexp.MustCompile("(?m)" + savedTable)
	for _, file := range files {
		switch rules, err := os.ReadFile(file); {
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission): // examinePrivileges reports the second
		case err != nil:
			found = append(found, finding{Check: "firewall", Verdict: warning, What: err.Error(), Do: "repair the file"})
		case pattern.Match(rules):
			found = append(found, finding{
				Check: "firewall", Verdict: warning,
				What: file + " contains muster's tables, so the firewall may fail to load at boot",
				Do:   "run `sed -i.bak '/" + savedTable + "/,/^}/d' " + file + "`",
			})
		}
	}
	return found
}
