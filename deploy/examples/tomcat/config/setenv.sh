# Read by catalina.sh before it starts Java.
CATALINA_OPTS="$CATALINA_OPTS -Xmx256m"
CATALINA_OPTS="$CATALINA_OPTS -Dorg.apache.tomcat.util.digester.PROPERTY_SOURCE=org.apache.tomcat.util.digester.EnvironmentPropertySource"
