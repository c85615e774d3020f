package node

import (
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"muster/node/apitypes"
	"muster/node/config"
	"muster/node/fleet/release"
	"muster/node/images"
	"muster/node/limits"
	"muster/node/problems"
	"muster/node/users"
	"muster/offers/registry"
)

// team is a user of a test cluster. In its requests, TEAM stands for its name, which is also that of its group.
type team struct {
	*matrixCluster
	name, token string
}

// startTeamCluster returns the admin of a new cluster.
func startTeamCluster(t *testing.T) team {
	l := startSecuredCluster(t, func(c *config.Config) { c.Resources = "cpus:4;mem:4096;disk:1024" },
		func(m *Machine) { m.Images = newImageStore(t) })
	return team{&matrixCluster{testLeader: l}, "admin", l.adminToken}
}

func (m team) addDeployer(name, group string) team {
	var issued users.IssuedToken
	response := m.asAdmin(fmt.Sprintf(`POST %s {"name":%q,"role":"deployer","group":%q}`, users.Path, name, group))
	m.must(json.Unmarshal([]byte(response), &issued))
	return team{m.matrixCluster, name, issued.Token}
}

func (m team) addTeam(name string) team { return m.addDeployer(name, "/"+name) }

func (m team) must(err error) {
	if m.t.Helper(); err != nil {
		m.t.Fatal(err)
	}
}

func (m team) mustFail(err error, text string) {
	if m.t.Helper(); err == nil || !strings.Contains(err.Error(), text) {
		m.t.Fatalf("got %v, want an error with %q", err, text)
	}
}

func (m team) expand(text string) string { return strings.ReplaceAll(text, "TEAM", m.name) }

func (m team) send(request string) error {
	status, body := tcpEndpoint(m.cfg.API).send(m.t, m.expand(request), tokenHeader(m.token))
	if status/100 != 2 || strings.Contains(body, `"error":`) {
		return fmt.Errorf("%.80s: %d %s", m.expand(request), status, body)
	}
	return nil
}

// countIn counts a text in the response to an admin's request.
func (m team) countIn(request, text string) int {
	return strings.Count(m.asAdmin(m.expand(request)), m.expand(text))
}

func digestOf(data string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(data))) }

func (m team) push(name, layer string) error {
	describe := func(kind, data string) string {
		return fmt.Sprintf(`{"mediaType":"application/vnd.oci.image.%s","digest":%q,"size":%d}`, kind, digestOf(data), len(data))
	}
	settings := fmt.Sprintf(`{"os":"linux","architecture":%q,"rootfs":{"diff_ids":[%q]}}`, runtime.GOARCH, digestOf(layer))
	manifest := fmt.Sprintf(`{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json","config":%s,"layers":[%s]}`,
		describe("config.v1+json", settings), describe("layer.v1.tar", layer))
	var query string
	for _, data := range []string{layer, settings, manifest} {
		query = fmt.Sprintf("?digest=%s&size=%d", digestOf(data), len(data))
		m.must(m.send("PUT /muster/v1/images/uploads" + query + "&offset=0 " + data))
	}
	return m.send("POST /muster/v1/images/push" + query + "&name=" + name)
}

// fill consumes a limit until a request is rejected, or until the team loses records.
func (m team) fill(l *limits.Limit) error {
	for f, n := fillers[l], 1; n <= 2000; n++ {
		if err := f.add(m, n); err != nil || f.count != nil && f.count(m) < n {
			return err
		}
	}
	m.t.Fatalf("%s: the limit was not reached", l.Name)
	return nil
}

// seesProblem reports whether the team's list of problems has a limit's problem with the given subject.
func (m team) seesProblem(subject string) bool {
	var list problems.List
	_, body := tcpEndpoint(m.cfg.API).send(m.t, "GET "+problems.Path+"?refresh=true", tokenHeader(m.token))
	m.must(json.Unmarshal([]byte(body), &list))
	return slices.ContainsFunc(list.Problems, func(p problems.Problem) bool {
		return p.Kind == problems.LimitNearlyReached && p.Subject.Name == subject && p.Remedy != ""
	})
}

// shrinkLimits applies the fillers' shares. No node may be running.
func shrinkLimits(t *testing.T) {
	for _, l := range limits.Table {
		f, original := fillers[l], *l
		if f.add == nil {
			t.Fatalf("the limit on %s has no filler", l.Name)
		}
		if f.share == 0 {
			continue
		}
		t.Cleanup(func() { *l = original })
		if l.Unit == limits.DiskPercent {
			l.Unit = limits.Bytes
		}
		if l.Share, l.Reserve = f.share, min(l.Reserve, f.share); !l.PerUser {
			l.Total = 4 * f.share
		}
	}
}

func TestOneTeamCannotExhaustAnyLimit_Long(t *testing.T) {
	shrinkLimits(t)
	admin := startTeamCluster(t)
	other := admin.addTeam("other")
	for i, l := range limits.Table {
		t.Log(l.Name)
		f, greedy := fillers[l], admin.addTeam(fmt.Sprint("team", i))
		switch l.Kind {
		case limits.AdminOnly:
			admin.mustFail(f.add(greedy, 0), ": 403 ")
			continue
		case limits.Aggregate: // the teams of the earlier rows have filled it
			eventually(t, "a problem for the "+l.Name, func() bool { return admin.seesProblem(l.Name) })
			admin.must(f.add(other, 1))
		case limits.Evicts:
			admin.must(f.add(other, 0))
			before := f.count(other)
			if admin.must(greedy.fill(l)); before == 0 || f.count(other) != before || f.count(greedy) == 0 {
				t.Errorf("%s: the other team has %d of its %d records", l.Name, f.count(other), before)
			}
		default:
			admin.mustFail(greedy.fill(l), " "+l.Name)
			subject := l.Name + map[bool]string{false: " of group /", true: " of user "}[l.PerUser] + greedy.name
			eventually(t, "a problem for the "+subject, func() bool { return admin.seesProblem(subject) })
			if other.seesProblem(subject) || !l.PerUser && !greedy.seesProblem(subject) {
				t.Errorf("%s: the wrong team sees the problem", subject)
			}
			admin.must(f.add(other, 0))
		}
		admin.must(other.push("TEAM/app:1", fmt.Sprint(i)))
		admin.must(other.send(serviceRequest("app", "TEAM/app:1", `{"containerPort":80}`, fmt.Sprintf(`,"cmd":"v%d"`, i))))
		admin.must(admin.send("PUT /muster/v1/secrets/password " + fileOfSize(1+i)))
		admin.checkUpgrade(i)
	}
	admin.checkReserves()
	admin.must(admin.send("PUT /muster/v1/secrets/password " + fileOfSize(100)))
	admin.mustFail(admin.fill(limits.ImageNames), "the cluster would use")
	admin.checkUpgrade(len(limits.Table))
}

func TestThousandImageNamesBlockOnlyTheirTeam(t *testing.T) {
	admin := startTeamCluster(t)
	shop, other := admin.addTeam("shop"), admin.addTeam("other")
	shop.must(shop.push("shop/web:stable", "layer"))
	img := *admin.images.Catalog.Lookup("index.docker.io/shop/web:stable")
	var entries []*registry.Entry
	for i := range 998 { // one write is much faster than as many pushes
		img.Name = fmt.Sprint(img.Repository(), ":ci-", i)
		value, err := json.Marshal(img)
		admin.must(err)
		entries = append(entries, &registry.Entry{Store: new(images.StoreName), Key: new(img.Name), Value: value})
	}
	admin.must(admin.terms.Current().Commit(t.Context(), registry.UpdateEntriesOp(entries...)))
	shop.must(shop.push("shop/web:ci-last", "layer"))
	shop.mustFail(shop.push("shop/web:ci-next", "layer"), "1,001 of 1,000")
	other.must(other.push("other/web:1", "layer"))
	admin.checkUpgrade(0)
	shop.must(shop.send("POST " + apitypes.ExpireImagesPath + "?name=shop/web&tags=ci-*&keep=50"))
	shop.must(shop.push("shop/web:ci-next", "layer"))
}

// checkReserves lets further teams fill each total that has a reserve.
func (m team) checkReserves() {
	teams := []team{m.addDeployer("ungrouped", ""), m.addTeam("a"), m.addTeam("b"), m.addTeam("c")}
	for _, l := range slices.Backward(limits.Table) { // data needs free names
		if l.Reserve == 0 {
			continue
		}
		m.mustFail(teams[0].fill(l), l.Name+": the root group would use")
		var err error
		for _, next := range teams[1:] {
			err = next.fill(l)
		}
		m.mustFail(err, l.Name+": the cluster would use")
		eventually(m.t, "a problem for the "+l.Name, func() bool { return m.seesProblem(l.Name) })
	}
	for _, l := range limits.Table {
		if l.Reserve > 0 {
			m.must(fillers[l].add(m, 0))
		}
	}
}

// checkUpgrade sends the requests of `muster upgrade`, and waits until the node has read the stored release. The release
// is not an archive, so the node does not replace the test's binary.
func (m team) checkUpgrade(n int) {
	data := fmt.Sprint("the release number ", n)
	tarball := release.Tarball{
		Version: fmt.Sprint("99.0.", n), Architecture: runtime.GOARCH, Operations: registry.NewestKind(),
		Digest: digestOf(data), Size: int64(len(data)),
	}
	body, err := json.Marshal(release.Request{Tarballs: []release.Tarball{tarball}})
	m.must(err)
	m.asAdmin(fmt.Sprintf("PUT %s?dryRun=true %s", release.Path, body))
	m.must(m.push(tarball.ImageName(), data))
	m.asAdmin(fmt.Sprintf("PUT %s %s", release.Path, body))
	var status release.Status
	eventually(m.t, "the node to examine the release", func() bool {
		status = release.Status{}
		m.must(json.Unmarshal([]byte(m.asAdmin("GET "+release.Path)), &status))
		return status.Count(release.Failed) > 0
	})
	if status.Version != tarball.Version || !strings.Contains(fmt.Sprint(status.Nodes), gzip.ErrHeader.Error()) {
		m.t.Fatalf("upgrade to %s: got %+v", tarball.Version, status)
	}
}

func TestTeamOverItsShareUpdatesAndDeletes(t *testing.T) {
	shrinkLimits(t)
	admin := startTeamCluster(t)
	shop := admin.addTeam("shop")
	admin.name = shop.name
	for _, l := range []*limits.Limit{limits.ImageData, limits.SecretData, limits.Definitions} {
		for n := range 7 {
			admin.must(fillers[l].add(admin, n))
		}
		shop.mustFail(fillers[l].add(shop, 7), l.Name)
	}
	shop.mustFail(shop.send("PUT /muster/v1/configs/shop/new?dryRun=true "+fileOfSize(1)), "507")
	shop.must(shop.push("shop/large:0", zeros(13_000)))
	for _, request := range []string{
		"PUT /muster/v1/configs/shop/large0 " + fileOfSize(200_000), serviceRequest("large0", "web:2", "", ""),
		"PUT /v1/jobs/shop.large0 " + jobBody("large0", "web:2", ""), "DELETE /muster/v1/configs/shop/large1",
		"DELETE /v2/apps/shop/large1?force=true", "DELETE /v1/jobs/shop.large1", "DELETE /muster/v1/images/pushed?name=shop/large:1",
	} {
		shop.must(shop.send(request))
	}
}

func TestOnlyOldUnusedMatchingTagsExpire(t *testing.T) {
	admin := startTeamCluster(t)
	shop := admin.addTeam("shop")
	names := strings.Fields("shopping/web:1 shopping/web:2 shop/db:LTS shop/db:1 shop/db:2 shop/db:RC " +
		"shop/web:unused shop/web:old-service " +
		"shop/web:service shop/web:old-job shop/web:job shop/web:digest shop/web:newest")
	for _, name := range names {
		admin.must(admin.push(name, name))
	}
	digest := admin.images.Catalog.Lookup("index.docker.io/shop/web:digest").Digest()
	for _, request := range []string{
		serviceRequest("a", "shop/web:old-service", "", ""), serviceRequest("a", "shop/web:service", "", ""),
		serviceRequest("b", "shop/web@"+digest, "", ""),
		"POST /v1/jobs " + jobBody("j", "shop/web:old-job", ""), "PUT /v1/jobs/shop.j " + jobBody("j", "shop/web:job", ""),
	} {
		shop.must(shop.send(request))
	}
	const expire = "POST " + apitypes.ExpireImagesPath
	for _, query := range []string{
		"?tags=*&keep=1", "?tags=*&name=shop/web", "?tags=*&name=shop/web&keep=0", "?tags=*&name=shop/web&group=/shop&keep=1",
		"?name=shop/web&keep=1", "?tags=[&name=shop/web&keep=1",
	} {
		shop.mustFail(shop.send(expire+query), ": 400 ")
	}
	for _, step := range []struct {
		caller         team
		query, removed string
	}{
		{shop, "group=/shop&dryRun=true", ""}, {shop, "name=shop/web", "shop/web:unused"},
		{admin, "group=/", "shopping/web:1"}, {shop, "group=/shop", "shop/db:1"},
	} {
		admin.must(step.caller.send(expire + "?tags=[0-9a-z]*&keep=1&" + step.query))
		if removed := slices.DeleteFunc(slices.Clone(names), admin.images.Has); strings.Join(removed, " ") != step.removed {
			t.Fatalf("%s: removed %v, want %q", step.query, removed, step.removed)
		}
		names = slices.DeleteFunc(names, func(name string) bool { return name == step.removed })
	}
}

func TestRollbackDoesNotPullExpiredTagFromImageRegistry(t *testing.T) {
	admin := startTeamCluster(t)
	shop := admin.addTeam("shop")
	for n := range 12 {
		name := fmt.Sprint("shop/web:ci-", n+1)
		admin.must(admin.push(name, name))
		shop.must(shop.send(serviceRequest("a", name, "", "")))
	}
	shop.must(shop.send("POST " + apitypes.ExpireImagesPath + "?name=shop/web&tags=ci-*&keep=10"))
	shop.mustFail(shop.send(`PUT /v2/apps/shop/a?force=true {"version":"2"}`), "no longer stores image shop/web:ci-2")
	shop.must(shop.send(`PUT /v2/apps/shop/a?force=true {"version":"3"}`))
	if admin.images.MayHaveExpired("shop/we:ci-2") {
		t.Error("a repository without pushed tags has an expired one")
	}
}
