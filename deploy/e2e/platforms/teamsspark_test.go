//go:build spark

package platforms

import (
	"strings"
	"testing"

	"muster/deploy/e2e"
	"muster/offers/tenant"
)

// Two isolated groups connect through a worker, and each wants more executors than its quota allows.
func TestSpark4AndSpark3StayWithinTheQuotasOfTheirGroups(t *testing.T) {
	if e2e.RerunIsolated(t) {
		return
	}
	all := e2e.NewMachines(t, "a", "b", "c", "worker", "laptop")
	voters, worker, laptop := all[:3], all[3], all[4]
	e2e.FormCluster(t, voters)
	leader := e2e.AwaitLeader(t, voters)
	worker.Join(leader, "--role", "worker")
	worker.Start("--api", "0.0.0.0:5050")
	ca := tempFileWith(t, string(leader.CLI("cluster", "ca", "export")))
	submit := func(group string, a *sparkApp) *sparkApp {
		leader.CLI("group", "set", "/"+group, "--cpus", "2", "--isolated", "--allow", "no-image")
		a.token = strings.TrimSpace(string(leader.CLI("user", "add", group, "--role", "deployer", "--group", "/"+group)))
		a.master, a.host, a.command = worker.Address+":5050", laptop.Host, "id -un"
		a.env = []string{"MUSTER_CA=" + ca, "MUSTER_PRINCIPAL=" + group, "MUSTER_SECRET=" + a.token}
		a.conf = append(a.conf, "spark.driver.host="+laptop.Address, "spark.cores.max=4", "spark.executor.cores=1")
		return submitSpark(t, a)
	}
	spark3 := e2e.VisibleToTasks(t, e2e.MustExist(t, e2e.SourcePath("bin/java/spark/pyspark")))
	apps := []*sparkApp{submit("four", &sparkApp{}), submit("three", &sparkApp{
		spark3: spark3,
		conf: []string{
			"spark.executorEnv.SPARK_CONF_DIR=" + e2e.VisibleToTasks(t, e2e.SourcePath("deploy/examples/spark")),
			"spark.executorEnv.JAVA_HOME=" + spark3 + "/jdk", // the example replaces the spark-env.sh that selects it
		},
	})}
	for _, app := range apps {
		app.awaitOutput("task started: nobody", 2)
	}
	leader.Node.Kill()
	for _, app := range apps {
		app.release()
		app.checkResult()
	}
	leader.StartDaemon()
	leader = e2e.AwaitLeader(t, all[:4])
	e2e.Await(t, "both quotas to be in use", func() bool {
		var groups []tenant.Status
		e2e.ParseJSON(t, leader.CLI("group", "list", "-o", "json"), &groups)
		return groups[0].Used["cpus"] == 2 && groups[1].Used["cpus"] == 2
	})
	for _, app := range apps {
		if n := strings.Count(app.output(), "Registered executor"); n != 2 {
			t.Errorf("an application has had %d executors, want 2", n)
		}
		app.stop()
	}
}
