#!/bin/sh
# Joins Java's public roots and the pod's truststore, for an application that also calls public servers:
# docs/application-certificates.md#java.
#
# Run this in the container's command, before Java starts with -Djavax.net.ssl.trustStore=/tmp/truststore.p12. /tmp must be
# writable. The public roots come from the image. A root that you add in Vault arrives when the container restarts.
case $* in
  '') ;;
  -h | --help) exec sed -n '1d; /^#/!q; s/^# \{0,1\}//p' "$0" ;;
  *) echo "$0 takes no arguments. See $0 --help" >&2 && exit 2 ;;
esac

rm -f /tmp/truststore.p12
for store in "$JAVA_HOME/lib/security/cacerts" /vault/secrets/truststore.p12; do
  keytool -importkeystore -noprompt -srckeystore "$store" -srcstorepass changeit \
    -destkeystore /tmp/truststore.p12 -deststorepass changeit || exit
done
