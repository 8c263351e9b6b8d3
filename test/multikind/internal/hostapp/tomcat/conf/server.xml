<Server port="-1">
  <Service name="Catalina">
    <Connector port="8080" server="@VERSION@"/>
    <Engine name="Catalina" defaultHost="localhost"><Host name="localhost" appBase="webapps" autoDeploy="false"/></Engine>
  </Service>
</Server>
