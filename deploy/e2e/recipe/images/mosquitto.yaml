packages: [mosquitto, mosquitto-clients]
run: add-user mosquitto 1883 /mosquitto/data
config: {Cmd: [mosquitto, -c, /mosquitto/config/mosquitto.conf], Volumes: {/mosquitto/data: {}}}
