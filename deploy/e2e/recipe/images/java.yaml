# Java at the path of the image eclipse-temurin, on which the official images of Kafka, Hadoop and Spark are based.
# The images are built from Debian 12, which has only Java 17.
packages: [openjdk-17-jre-headless]
omit: [ca-certificates-java, java-common, libasound2, libcups2, libfontconfig1, libfreetype6, libharfbuzz0b,
  libjpeg62-turbo, liblcms2-2, libnss3, libpcsclite1, util-linux]
run: |
  mkdir -p /opt/java
  ln -s /usr/lib/jvm/java-17-openjdk-* /opt/java/openjdk
  export LD_LIBRARY_PATH=/opt/java/openjdk/lib
  /opt/java/openjdk/bin/java -Xshare:dump >/dev/null
config: {Env: [JAVA_HOME=/opt/java/openjdk, "PATH=/opt/java/openjdk/bin:/usr/sbin:/usr/bin"]}
