packages: [syncthing]
files:
  # Unlike the default configuration, this one contacts only the devices that are added to it.
  /etc/syncthing.xml: |
    <configuration version="36">
      <gui enabled="true"><address>0.0.0.0:8384</address></gui>
      <options>
        <listenAddress>tcp://:22000</listenAddress>
        <globalAnnounceEnabled>false</globalAnnounceEnabled>
        <localAnnounceEnabled>false</localAnnounceEnabled>
        <relaysEnabled>false</relaysEnabled>
        <natEnabled>false</natEnabled>
        <stunKeepaliveStartS>0</stunKeepaliveStartS>
        <urAccepted>-1</urAccepted>
        <crashReportingEnabled>false</crashReportingEnabled>
        <autoUpgradeIntervalH>0</autoUpgradeIntervalH>
        <reconnectionIntervalS>5</reconnectionIntervalS>
      </options>
    </configuration>
  /entrypoint: |
    #!/bin/sh -e
    export HOME=/var/syncthing STHASHING=standard # skips a benchmark
    [ -e $HOME/config/config.xml ] || gosu syncthing install -D -m 600 /etc/syncthing.xml $HOME/config/config.xml
    exec gosu syncthing syncthing serve --home $HOME/config --no-browser --no-upgrade
run: add-user syncthing 1000 /var/syncthing
config: {Cmd: [/entrypoint], Volumes: {/var/syncthing: {}}}
