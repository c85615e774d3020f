package far

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"muster/node/client"
)

// addSubjects creates the objects that the commands on one object name. They never grow.
func (l *laptop) addSubjects(ctx context.Context) error {
	web := service("/shop/web", "echo started; "+sleep)
	web["constraints"] = [][]string{{"hostname", "IS", l.leader.Name}} // so that each run takes the same path
	err := errors.Join(
		l.define(ctx, "service", web), l.define(ctx, "job", sweep("report", 1)), l.write("value", "value"))
	if err != nil {
		return err
	}
	return l.run(ctx, "job start report --wait", "config set /shop/conf -f value", "secret set /shop/key -f value",
		"group set /shop --cpus 8")
}

// addObjects grows the cluster to 3 running services, 3 jobs, 3 configs, 10 secrets and 10 finished tasks per scale.
func (l *laptop) addObjects(ctx context.Context, scale int) error {
	definitions, job := fmt.Sprint("definitions", scale), fmt.Sprint("sweep", scale)
	if err := l.writeDefinitions(definitions, 3*scale); err != nil {
		return err
	}
	if err := l.define(ctx, "job", sweep(job, 10*scale)); err != nil {
		return err
	}
	if err := l.run(ctx, "apply "+definitions, "job start "+job+" --wait"); err != nil {
		return err
	}

	api, err := l.leader.Client(client.Config{})
	if err != nil {
		return err
	}
	defer api.Close()
	return writeSecrets(ctx, api, 0, 10*scale)
}

// addInputs creates the inputs whose names end in the scale. Per scale, they are a log of 200 kB, an image with 1 MB,
// a directory and a volume of 200 files, and a project of 3 services.
func (l *laptop) addInputs(ctx context.Context, scale int) error {
	name := func(prefix string) string { return fmt.Sprint(prefix, scale) }
	err := errors.Join(
		l.writeImage(ctx, "box", 0), l.writeImage(ctx, name("image"), scale<<20),
		l.writeFiles(name("files"), 200*scale), l.startLogger(ctx, name("log"), 200_000*scale),
		l.define(ctx, "service", withVolume(service(name("db"), sleep))))
	if err != nil {
		return err
	}
	sandbox, err := l.sandbox(ctx, name("db"))
	if err != nil {
		return err
	}
	l.dataDir = filepath.Join(sandbox, "data")
	if err := l.run(ctx, "image push box.tar"); err != nil {
		return err
	}
	return l.startProject(ctx, name("project"), 3*scale)
}
