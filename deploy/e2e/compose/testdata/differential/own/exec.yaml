services:
  web: {image: nginx, user: app, working_dir: /tmp, environment: {COLOR: red}, group_add: ["90"]}
