package daemon

import (
	"bytes"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// Like logrotate, the test renames the file and then sends SIGHUP.
func TestSIGHUPReopensLogFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "muster.log")
	log, closeLog, err := openLog(file, "info")
	if err != nil {
		t.Fatal(err)
	}
	defer closeLog()
	log.Info("before")
	if err := os.Rename(file, file+".1"); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	for end := time.Now().Add(10 * time.Second); ; {
		body, err := os.ReadFile(file)
		if strings.Contains(string(body), "SIGHUP") {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("unexpected content in the new log file: %q, %v", body, err)
		}
	}
	log.Info("after")
	now, err := os.ReadFile(file)
	if err != nil || !strings.Contains(string(now), "after") {
		t.Errorf("%q, %v", now, err)
	}
	old, err := os.ReadFile(file + ".1")
	if err != nil || !strings.Contains(string(old), "before") || strings.Contains(string(old), "after") {
		t.Errorf("unexpected content in the old log file: %q, %v", old, err)
	}
}

func TestBlockedLogOutputDoesNotBlockDaemon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		from, to := io.Pipe()
		log, began := slog.New(slog.NewTextHandler(&droppingWriter{out: to}, nil)), time.Now()
		for range 100 {
			log.Info("unread")
		}
		if took := time.Since(began); took != logWriteTimeout {
			t.Errorf("writing 100 lines took %v, want one write timeout", took)
		}
		var read bytes.Buffer
		go func() { _, _ = io.Copy(&read, from) }()
		synctest.Wait()
		log.Info("read again")
		to.Close()
		synctest.Wait()
		if text := read.String(); strings.Count(text, "\n") != 3 || !strings.Contains(text, "dropped_lines=99") || !strings.Contains(text, "read again") {
			t.Errorf("unexpected log content: %q", text)
		}
	})
}
