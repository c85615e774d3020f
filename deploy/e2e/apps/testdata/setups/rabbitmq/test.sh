# Records are persistent messages. The reader does not acknowledge them, so they stay in the queue.
amqp() {
	inside client sh -ec 'nc -w 3 broker 5672 -e true; exec python3 -c "$0"' "import pika
with pika.BlockingConnection(pika.ConnectionParameters('broker')) as connection:
    channel = connection.channel()
    channel.confirm_delivery()
    $1"
}

initialize() { amqp "channel.queue_declare('orders', durable=True)"; }
write() { amqp "channel.basic_publish('', 'orders', '$1', pika.BasicProperties(delivery_mode=2), mandatory=True)"; }
read_all() { amqp "while body := channel.basic_get('orders')[2]: print(body)"; }
