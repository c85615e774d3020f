# Writes a message to a topic, and reads the first one back. Copy this job for your own clients.
id: data.kafka-client
run:
  docker: {image: "apache/kafka:4.4.0"}
  networks: [{mode: container, name: muster}]
  parameters: {TOPIC: {default: demo}}
  cmd: |
    set -e -- --bootstrap-server kafka.data.muster:9092 --topic "$TOPIC"
    PATH=/opt/kafka/bin:$PATH
    kafka-topics.sh "$@" --create --if-not-exists
    echo hello | kafka-console-producer.sh "$@" --sync
    kafka-console-consumer.sh "$@" --from-beginning --max-messages 1
  env: {KAFKA_HEAP_OPTS: -Xmx128m, KAFKA_JVM_PERFORMANCE_OPTS: "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"}
  cpus: 0.2
  mem: 256
