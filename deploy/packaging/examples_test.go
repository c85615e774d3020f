package packaging

import "testing"

// Viewers can read the autoscaler's log. The stub prints a password to stdout, as hcloud does for a machine without an
// SSH key.
func TestCloudExampleLogsNoSecrets(t *testing.T) {
	runScript(t, `
printf '#!/bin/sh\necho "$*" >arguments\ncat >user-data\necho "Root password: secret-password"\n' >bin/hcloud
chmod +x bin/hcloud
PATH=$PWD/bin:$PATH POOL=cloud PROVIDER_TOKEN=secret-provider JOIN_TOKEN=secret-join \
	sh "$SOURCE/deploy/examples/cloud/provider.sh" add cloud-1-0 >log 2>&1
if grep secret- log arguments; then exit 1; fi
grep -e --ssh-key arguments
grep secret-join user-data`)
}
