package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"muster/deploy/testbed"
)

// bankService takes the directory of PostgreSQL, the interval, and the volume's fields and path. The small log and
// buffers cause frequent checkpoints.
const bankService = `
id: /db
cmd: |
  set -e
  if [ ! -d %[4]s/pg ]; then
    %[1]s/initdb --no-sync --data-checksums --wal-segsize=1 --no-locale -A trust -U postgres %[4]s/pg
    echo host all all all trust >>%[4]s/pg/pg_hba.conf
    sync -f %[4]s
  fi
  rm -f %[4]s/pg/postmaster.pid
  exec %[1]s/postgres -D %[4]s/pg -h 0.0.0.0 -p $PORT0 -k '' -c shared_buffers=2MB -c max_wal_size=16MB \
    -c min_wal_size=4MB -c recovery_init_sync_method=syncfs
user: nobody
cpus: 1
mem: 512
pools: [shops]
portDefinitions: [{port: 5432}]
container: {volumes: [{containerPath: %[4]s, mode: RW, %[3]s}]}
standby: {intervalSeconds: %[2]g}
`

const (
	createBank = `create extension amcheck;
		create table accounts (id int primary key, balance bigint, name text);
		create index balances on accounts (balance);
		create table deposits (id bigint primary key);
		insert into accounts select n, 0, repeat(md5(n::text), 8) from generate_series(0, 29999) n`
	deposit = `insert into deposits values (%[1]d);
		update accounts set balance = balance + %[1]d where id = (%[1]d::bigint * 7919 %% 30000)::int`
	// findDamage returns no row, unless a table, an index or a transaction is damaged.
	findDamage = `select msg from verify_heapam('accounts') union all select msg from verify_heapam('deposits');
		select name from unnest('{accounts_pkey,balances,deposits_pkey}'::regclass[]) name
			where bt_index_check(name, true)::text <> '';
		select 'the balances differ from the deposits' from accounts
			having count(*) <> 30000 or sum(balance) <> (select sum(id) from deposits)`
)

// bank is the client of PostgreSQL. It is safe for concurrent use.
type bank struct {
	client *machine

	mu      sync.Mutex
	commits map[string]time.Time // when each deposit was acknowledged, except those that a loss was allowed to take
}

// run commits until ctx is done. It reconnects regularly, so that it would find an outdated instance behind the name.
func (b *bank) run(ctx context.Context) {
	const pause, commitsPerSession = 40 * time.Millisecond, 25
	for id := 0; testbed.Pause(ctx, 3*pause) == nil; {
		s, err := b.client.connect(ctx)
		if err != nil {
			continue // the database is down
		}
		for n := 0; n < commitsPerSession && err == nil; n++ {
			id++
			if _, err = s.query(connectTimeout, fmt.Sprintf(deposit, id)); err == nil {
				b.mu.Lock()
				b.commits[strconv.Itoa(id)] = time.Now()
				b.mu.Unlock()
				err = testbed.Pause(ctx, pause)
			}
		}
		s.Close()
	}
}

func (b *bank) acknowledged() map[string]time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.commits)
}

// awaitCommit returns the time of the first commit after the given time.
func (b *bank) awaitCommit(ctx context.Context, after time.Time) (first time.Time, _ error) {
	err := retry(ctx, func() error {
		later := slices.DeleteFunc(slices.Collect(maps.Values(b.acknowledged())), after.After)
		if len(later) == 0 {
			_, err := b.client.query(ctx, "")
			return errors.Join(errors.New("no commit has succeeded"), err)
		}
		first = slices.MinFunc(later, time.Time.Compare)
		return nil
	})
	return first, err
}

// audit checks the database that a machine reaches. Only the commits between from and to may be missing. It returns
// these, and no longer expects them.
func (b *bank) audit(ctx context.Context, via *machine, from, to time.Time) (lost []string, _ error) {
	if damage, err := via.query(ctx, findDamage); err != nil || len(damage) > 0 {
		return nil, errors.Join(fmt.Errorf("the consistency check has failed: %q", damage), err)
	}
	missing := b.acknowledged()
	found, err := via.query(ctx, "select id from deposits")
	if err != nil {
		return nil, err
	}
	for _, id := range found {
		delete(missing, id)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for id, at := range missing {
		if at.Before(from) || at.After(to) {
			return nil, fmt.Errorf("commit %s of %v is missing, but only those from %v to %v may be", id, at, from, to)
		}
		delete(b.commits, id)
		lost = append(lost, id)
	}
	return lost, nil
}

// requireDeposits opens a copy of a stopped database's directory, and checks that it has the given deposits.
func requireDeposits(ctx context.Context, postgres, dir string, ids []string) error {
	scratch, err := os.MkdirTemp("", "muster-retained-")
	if err != nil {
		return err
	}
	cmd := exec.Command("sh", "-ec", `cp -a "$1/." "$2"; cd "$2"; rm -f postmaster.pid
		exec setpriv --reuid nobody "$0/postgres" --single -F -D . postgres`, postgres, dir, scratch)
	cmd.Stdin = strings.NewReader("select count(*) from deposits where id = any('{" + strings.Join(ids, ",") + "}')\n")
	out, err := testbed.Output(ctx, nil, cmd)
	if err == nil && !strings.Contains(string(out), fmt.Sprintf(`count = "%d"`, len(ids))) {
		err = fmt.Errorf("%s lacks some of %d commits: %s", dir, len(ids), out)
	}
	return errors.Join(err, os.RemoveAll(scratch))
}
