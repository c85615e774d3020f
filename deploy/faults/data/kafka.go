package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	kafkaJava = "java -Xmx96m -cp '/opt/kafka/libs/*' org.apache.kafka.tools."
	brokers   = "--bootstrap-server 0.kafka.marathon.mesos:31092,1.kafka.marathon.mesos:31092 "
)

// kafka writes numbers to a topic while brokers fail, and checks that every acknowledged number can be read back.
func kafka(ctx context.Context, s *site, duration time.Duration) error {
	if err := s.start(ctx, "deploy/examples/kafka/kafka.yaml"); err != nil {
		return err
	}
	// The producer runs until the faults end, and prints the values that all in-sync replicas acknowledged.
	produce := kafkaJava + "VerifiableProducer " + brokers + `--topic numbers --throughput 200 --acks -1 | sed -un 's/.*producer_send_success.*"value":"\([0-9]*\)".*/\1/p'`
	if err := s.begin(ctx, "produce", "trap : TERM; "+produce+"; exit 0"); err != nil {
		return err
	}
	if err := s.disturb(ctx, duration); err != nil {
		return err
	}
	if _, err := s.muster(ctx, "job", "stop", "produce"); err != nil {
		return err
	}
	written, err := s.muster(ctx, "job", "logs", "produce")
	if err != nil {
		return err
	}
	read, err := s.work(ctx, "consume", kafkaJava+"consumer.ConsoleConsumer "+brokers+"--topic numbers --from-beginning --timeout-ms 60000")
	if err != nil {
		return err
	}
	there := map[string]bool{}
	for n := range strings.Lines(read) {
		there[strings.TrimSpace(n)] = true
	}
	acknowledged, lost := 0, 0
	for n := range strings.Lines(string(written)) {
		acknowledged++
		if !there[strings.TrimSpace(n)] {
			lost++
		}
	}
	fmt.Printf("%d messages acknowledged, %d read back, %d lost; injected faults: %v\n",
		acknowledged, len(there), lost, s.faults)
	if lost > 0 || acknowledged == 0 {
		return errors.New("messages were lost, or none were written")
	}
	return nil
}
