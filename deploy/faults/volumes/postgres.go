package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"time"
)

func findPostgres() (binDir string, _ error) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres") // the pattern is valid
	if len(found) == 0 {
		return "", errors.New("PostgreSQL is missing: run deploy/deps.sh faults")
	}
	return filepath.Dir(found[0]), nil
}

// session is a connection to PostgreSQL. Unlike psql, it gives the time of each commit without starting a process.
// See https://www.postgresql.org/docs/current/protocol-message-formats.html.
type session struct{ net.Conn }

const connectTimeout = 2 * time.Second

// connect opens a session with the service /db by its name, as a program on the machine would.
func (m *machine) connect(ctx context.Context) (session, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	resolver := net.Resolver{PreferGo: true, Dial: m.dialNameServer}
	found, err := resolver.LookupIP(ctx, "ip4", "db.muster.")
	if err != nil {
		return session{}, err
	}
	conn, err := m.daemon.Dial(ctx, "tcp", net.JoinHostPort(found[0].String(), "5432"))
	if err != nil {
		return session{}, err
	}
	s := session{conn}
	if _, err := s.exchange(connectTimeout, "", "\x00\x03\x00\x00user\x00postgres\x00\x00"); err != nil {
		return session{}, errors.Join(err, s.Close())
	}
	return s, nil
}

func (m *machine) dialNameServer(ctx context.Context, network, _ string) (net.Conn, error) {
	return m.daemon.Dial(ctx, network, "127.0.0.153:53")
}

// query runs statements as one transaction in a new session. Each row must have one column.
func (m *machine) query(ctx context.Context, sql string) (rows []string, _ error) {
	s, err := m.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	return s.query(commandTimeout, sql)
}

func (s session) query(timeout time.Duration, sql string) (rows []string, _ error) {
	return s.exchange(timeout, "Q", sql+"\x00")
}

// exchange sends a message, and reads until the server is ready for the next.
func (s session) exchange(timeout time.Duration, kind, body string) (rows []string, _ error) {
	if err := s.SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	if _, err := s.Write(append(binary.BigEndian.AppendUint32([]byte(kind), uint32(4+len(body))), body...)); err != nil {
		return nil, err
	}
	for {
		var header [5]byte
		if _, err := io.ReadFull(s, header[:]); err != nil {
			return nil, err
		}
		message := make([]byte, binary.BigEndian.Uint32(header[1:])-4)
		if _, err := io.ReadFull(s, message); err != nil {
			return nil, err
		}
		switch header[0] {
		case 'D':
			rows = append(rows, string(message[6:])) // after the number of columns and the length of the first
		case 'E':
			return nil, fmt.Errorf("PostgreSQL: %s", bytes.ReplaceAll(message, []byte{0}, []byte{' '}))
		case 'Z':
			return rows, nil
		}
	}
}
