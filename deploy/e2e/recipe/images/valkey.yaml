conda: [valkey-server]
from: redis # for the client and the user
config: {Entrypoint: [valkey-server, --protected-mode, "no"], User: redis, WorkingDir: /data, Volumes: {/data: {}}}
