package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"muster/deploy/testbed"
)

func main() {
	seed := flag.Uint64("seed", 1, "random seed for the faults")
	duration := flag.Duration("duration", 10*time.Minute, "how long the job runs")
	spark := flag.String("spark", "bin/java/spark", "pyspark directory; must not be under /tmp, which tasks cannot see")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *seed, *duration, *spark); err != nil {
		fmt.Fprintln(os.Stderr, "spark:", err)
		os.Exit(1)
	}
}

// run starts a cluster and kills one node at a time while Spark runs.
func run(ctx context.Context, seed uint64, duration time.Duration, spark string) (err error) {
	dir, err := os.MkdirTemp("/var/tmp", "muster-spark-")
	if err != nil {
		return err
	}
	var muster, library, job string
	for path, absolute := range map[string]*string{"bin/muster": &muster, "bin/libmesos.so": &library, "deploy/faults/spark/job.py": &job, spark: &spark} {
		if *absolute, err = filepath.Abs(path); err != nil {
			return err
		}
	}
	c, err := testbed.Start(ctx, testbed.Config{Muster: muster, Dir: dir, Nodes: 4, Resources: "cpus:1;mem:1024;disk:4096"})
	if err != nil {
		return err
	}
	defer func() {
		if err = errors.Join(err, c.Stop()); err == nil {
			err = os.RemoveAll(dir)
		} else {
			fmt.Println("output directory:", dir)
		}
	}()
	ctx, cancel := context.WithTimeout(ctx, duration+10*time.Minute)
	defer cancel()
	cmd, err := submit(ctx, c.Machines[0].API(), spark, library, dir, job, duration)
	if err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	return disturb(c, rand.New(rand.NewPCG(seed, 0)), ended)
}

func submit(ctx context.Context, at, spark, library, dir, job string, duration time.Duration) (*exec.Cmd, error) {
	home := filepath.Join(spark, "pyspark")
	args := "--master mesos://" + at
	for setting, value := range map[string]string{
		"spark.mesos.executor.home": home, "spark.executor.memory": "512m", "spark.executor.cores": "1", "spark.ui.enabled": "false",
		"spark.dynamicAllocation.enabled": "true", "spark.dynamicAllocation.shuffleTracking.enabled": "true", "spark.dynamicAllocation.shuffleTracking.timeout": "20s",
		"spark.dynamicAllocation.executorIdleTimeout": "15s", "spark.shuffle.readHostLocalDisk": "false",
	} {
		args += " --conf " + setting + "=" + value
	}
	const python = "/usr/bin/python3" // Debian's, because Spark 3 fails on Python 3.14 and later
	cmd := exec.CommandContext(ctx, python, job, fmt.Sprint(duration.Seconds()), "45")
	cmd.Env = append(os.Environ(), "MESOS_NATIVE_JAVA_LIBRARY="+library, "SPARK_LOCAL_IP=127.0.0.1", "SPARK_HOME="+home, "PYTHONPATH="+spark,
		"PYSPARK_PYTHON="+python, "PYSPARK_SUBMIT_ARGS="+args+" pyspark-shell")
	log, err := os.Create(filepath.Join(dir, "spark.log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr = os.Stdout, log
	return cmd, cmd.Start()
}

// disturb kills and restarts the leader or another node until Spark exits. Occasionally a node stays down long enough
// for its tasks to be declared lost.
func disturb(c *testbed.Cluster, random *rand.Rand, ended <-chan error) error {
	for kills := 0; ; kills++ {
		if over, err := wait(ended, time.Duration(20+random.IntN(40))*time.Second); over {
			fmt.Println(kills, "daemons were killed")
			return err
		}
		leader, err := c.WaitUntilStable(context.Background())
		if err != nil {
			return err
		}
		victim, away := leader, time.Duration(1+random.IntN(15))*time.Second
		if random.IntN(2) == 0 {
			victim = c.Machines[random.IntN(len(c.Machines))]
		}
		if kills%6 == 5 {
			away = 100 * time.Second
		}
		fmt.Printf("%s killed for %v, leader: %v\n", victim.Name, away, victim == leader)
		victim.Kill()
		over, err := wait(ended, away)
		if err := errors.Join(err, victim.Start()); over || err != nil {
			return err
		}
	}
}

func wait(ended <-chan error, d time.Duration) (over bool, err error) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case err := <-ended:
		return true, err
	case <-timer.C:
		return false, nil
	}
}
