package far

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// surveyed lists the commands that the survey runs, in order. $N is the scale, $NODE is a node, and $DATA is the path
// of db$N's volume.
var surveyed = []string{
	"apply definitions$N", "apply definitions$N --dry-run", "export exported$N", "status", "doctor",
	"run --follow -- echo hello",

	"cluster audit", "cluster ca domain list", "cluster ca export", "cluster ca fingerprint", "cluster ca show",
	"cluster events --limit 100", "cluster quorum", "cluster recovery", "cluster savings", "cluster silence list",
	"cluster snapshot save snapshot$N --unencrypted", "cluster snapshot schedule", "cluster top --once",
	"cluster webhook list",

	"compose -f project$N.yaml up", "compose -f project$N.yaml cp s0:/bin/busybox busybox$N",
	"compose -f project$N.yaml diff", "compose -f project$N.yaml exec -T s0 true", "compose -f project$N.yaml history",
	"compose -f project$N.yaml logs", "compose -f project$N.yaml logs s0", "compose -f project$N.yaml ps", "compose ls",

	"config list", "config set /shop/conf -f value", "config show /shop/conf",
	"secret list", "secret set /shop/key -f value",

	"framework explain marathon", "framework list", "framework offers", "framework show marathon",
	"group list", "group show /shop", "role list", "role quota show", "rollout status",

	"image push image$N.tar", "image save image$N saved$N.tar", "image cached", "image list",

	"job fetch sweep$N result results$N", "job list", "job logs report", "job logs sweep$N", "job show report",
	"job show sweep$N",

	"kubernetes list", "network", "network check node1 node2", "network services",

	"node bundle $NODE --file bundle$N.tar.gz", "node doctor $NODE", "node list", "node logs $NODE",
	"node maintenance status", "node oversubscription", "node pools", "node resources", "node settings list",
	"node show $NODE",

	"service exec shop/web -- true", "service list", "service logs shop/web", "service logs log$N",
	"service logs log$N --tail 10", "service show shop/web", "service versions shop/web", "service volumes",

	"task cp files$N db$N:$DATA", "task cp db$N:$DATA copied$N", "task exec shop/web -- true", "task failures",
	"task list", "task list shop/web", "task logs shop/web", "task usage", "task usage export",

	"token list", "user credentials", "user list", "user sso list", "user token list", "user token policy",
	"user whoami",

	"volume backup db$N backup$N.tar.zst", "volume verify db$N backup$N.tar.zst",
	"volume restore db$N backup$N.tar.zst",
	"volume csi list", "volume csi plugins", "volume list", "volume show db$N",
}

// notSurveyed gives the reasons for leaving out the other commands. An entry is a command, or the last word of several.
var notSurveyed = map[string]string{
	"only changes the cluster": `accept, add, cancel, confirm, create, deactivate, demote, deregister, destroy,
		discard, down, drain, expire, finish, gone, import, leave, move, pause, promote, prune, pull, reactivate,
		rebalance, reboot, recover, register, repair, replace, reserve, resize, restart, resume, retire, retry, rm,
		rollback, rotate, scale, scope, secure, set, skip, start, stop, test, undelete, unreserve, unset, wipe,
		compose run, job run, service run, node maintenance schedule, upgrade`,
	"works on this machine": `completion, daemon, dev, init, join, login, version, cluster replay, cluster snapshot key,
		cluster snapshot restore, cluster simulate oversubscription, compose build, compose config, context list,
		context use, kubernetes image, node migrate, node purge, volume export`,
	"runs until it is interrupted":     "framework proxy, node shell, task attach, task port-forward",
	"needs Kubernetes, S3 or a secret": "kubernetes kubeconfig, kubernetes show, volume backups, secret key export",
}

// unlistedCommands returns the commands that are in neither list. The reference is generated from the command tree.
func unlistedCommands(repository string) (unlisted []string, err error) {
	pages, err := filepath.Glob(filepath.Join(repository, "deploy/docs/reference/cli/*.md"))
	if err != nil {
		return nil, err
	}
	usage := regexp.MustCompile("```text\nmuster((?: [a-z][a-z-]*\\b)+).*\\[flags\\]\n")
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			return nil, err
		}
		for _, match := range usage.FindAllStringSubmatch(string(text), -1) {
			command := strings.TrimSpace(match[1])
			if strings.HasPrefix(command, "rollout ") { // its first argument is in lower case too
				command = strings.TrimSuffix(command, " upgrade")
			}
			if !isListed(command) {
				unlisted = append(unlisted, command)
			}
		}
	}
	return unlisted, nil
}

func isListed(command string) bool {
	for _, list := range notSurveyed {
		for entry := range strings.SplitSeq(list, ",") {
			if strings.HasSuffix(" "+command, " "+strings.TrimSpace(entry)) {
				return true
			}
		}
	}
	return slices.ContainsFunc(surveyed, func(line string) bool {
		return strings.HasPrefix(strings.Replace(line, " -f project$N.yaml", "", 1)+" ", command+" ")
	})
}
