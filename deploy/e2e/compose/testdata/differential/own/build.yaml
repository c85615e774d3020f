services:
  web:
    build:
      dockerfile_inline: |
        FROM nginx
        ARG TEXT
        RUN echo $$TEXT >/text
        HEALTHCHECK --interval=2s CMD true
      args: [TEXT]
