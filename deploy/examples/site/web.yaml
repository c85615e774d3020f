# Runs three instances of a web shop written in Python. It needs psql (apt install postgresql-client).
id: /shop/web
instances: 3
env: {PGPASSWORD: {secret: password}, GREETING: Welcome}
secrets: {password: {source: /shop/db-password}}
cmd: |
  cat >shop.py <<'PYTHON'
  import http.server, os, subprocess
  SQL = "CREATE TABLE IF NOT EXISTS visits (at timestamptz); INSERT INTO visits VALUES (now()); SELECT count(*) FROM visits"
  class Shop(http.server.BaseHTTPRequestHandler):
      def do_GET(self):
          text, status = "", 200
          if self.path != "/health":
              db = subprocess.run(["psql", "-qAt", "-h", "db.shop.muster", "-U", "shop", "-c", SQL, "shop"], capture_output=True, text=True)
              text, status = f"{os.environ['GREETING']}, visitor {db.stdout}" if db.returncode == 0 else db.stderr, 503 if db.returncode else 200
          self.send_response(status)
          self.end_headers()
          self.wfile.write(text.encode())
  http.server.ThreadingHTTPServer(("", int(os.environ["PORT_HTTP"])), Shop).serve_forever()
  PYTHON
  exec python3 shop.py
cpus: 0.2
mem: 128
portDefinitions: [{name: http, port: 80}]
healthChecks: [{protocol: HTTP, path: /health, intervalSeconds: 5}]
expose: [{host: shop.example.org, port: http}]
shutdownDelaySeconds: 10 # optional: an update waits for this fixed time, instead of until requests finish
