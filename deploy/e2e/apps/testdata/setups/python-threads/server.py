import ctypes
import http.server
import socketserver

libc = ctypes.CDLL(None)


class Handler(http.server.SimpleHTTPRequestHandler):
    def do_PUT(self):
        thread, attributes = ctypes.c_ulong(), ctypes.create_string_buffer(128)
        libc.pthread_attr_init(attributes)
        libc.pthread_attr_setstacksize(attributes, 1 << 17)
        for i in range(4500):  # they exit with this request's process
            if libc.pthread_create(ctypes.byref(thread), attributes, libc.pause, None):
                return self.send_error(500, f"failed to start thread {i}")
        open(self.translate_path(self.path), "w").close()
        self.send_response(204)
        self.end_headers()


socketserver.ForkingTCPServer.allow_reuse_address = True
socketserver.ForkingTCPServer(("", 8000), Handler).serve_forever()
