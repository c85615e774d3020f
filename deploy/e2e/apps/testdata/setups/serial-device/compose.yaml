services:
  bridge:
    image: catalogue/debian
    restart: unless-stopped
    init: true
    command: sleep infinity
    devices: ["/dev/serial/by-id/usb-adapter:/dev/ttyACM0"]
