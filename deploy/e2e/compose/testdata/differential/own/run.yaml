services:
  db: {image: nginx}
  tool: {image: alpine, command: echo default, depends_on: [db], environment: {COLOR: red}, volumes: ["data:/data"]}
volumes: {data: {}}
