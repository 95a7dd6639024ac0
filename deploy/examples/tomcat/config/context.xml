<?xml version="1.0" encoding="UTF-8"?>
<!-- Applies to every web application. setenv.sh lets Tomcat read ${...} from the environment. -->
<Context>
  <WatchedResource>WEB-INF/web.xml</WatchedResource>
  <Resource name="jdbc/guestbook" auth="Container" type="javax.sql.DataSource"
            driverClassName="org.mariadb.jdbc.Driver"
            url="${DB_URL}" username="${DB_USER}" password="${DB_PASSWORD}"
            maxTotal="20" testOnBorrow="true" validationQuery="SELECT 1" validationQueryTimeout="5"
            connectionProperties="connectTimeout=5000;socketTimeout=15000"/>
</Context>
