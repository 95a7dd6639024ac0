a service is created, updated, scaled and removed:
  - skein: network create --subnet 10.20.0.0/16 blue
  - skein: service create --name web --replicas 2 --network blue --publish 8080:80 nginx
    runs: { web: [nginx, nginx] }
  - skein: service inspect web
    json:
      - Spec: { Name: web, Mode: { Replicated: { Replicas: 2 } } }
        Endpoint: { Ports: [{ PublishedPort: 8080, TargetPort: 80 }] }
  - skein: network update blue --add-subnet 10.21.0.0/16
  - skein: service update --image nginx:1.27 web
    runs: { web: [nginx:1.27, nginx:1.27] }
  - skein: service scale web=1
    wait: 20
    runs: { web: [nginx:1.27] }
  - skein: service ls --format json
    json: { Name: web, Mode: replicated, Replicas: 1/1 }
  - skein: network rm blue
    exit: 1
  - skein: service rm web
    wait: 20
    runs: { web: [] }
  - skein: service inspect web
    exit: 1

a drained node is emptied:
  - skein: service create --name web --replicas 2 --constraint node.hostname!=n1 nginx
    runsOn: { web: [n2, n3] }
  - skein: node update --availability drain n2
    wait: 30
    runsOn: { web: [n3, n3] }
  - skein: node inspect n2
    json: [{ Spec: { Availability: drain }, Status: { State: ready } }]

a stack is deployed and removed, and its volume stays:
  - write:
      shop.yml: |
        services:
          db:
            image: redis:7
            volumes: [data:/data]
            deploy: { placement: { constraints: [node.hostname==n2] } }
        volumes: { data: {} }
    skein: stack deploy -c ./shop.yml shop
    runs: { shop_db: [redis:7] }
    data: { shop_data: [n2] }
  - skein: stack rm shop
    wait: 20
    runs: { shop_db: [] }
    data: { shop_data: [n2] }

a task that cannot be placed is explained:
  - skein: service create --detach --name trainer --gpus 2 trainer:1
    wait: 2
    runs: { trainer: [] }
  - skein: service ps trainer --format json
    json: { Name: trainer.1, DesiredState: Running }
