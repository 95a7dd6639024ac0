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

a canary waits until it is promoted, and a revision is restored:
  - skein: service create --name web --replicas 3 shop/web:4
  - skein: service update --detach --canary 2 --bake manual --image shop/web:5 web
    wait: 40
    runs: { web: [shop/web:4, shop/web:4, shop/web:4, shop/web:5, shop/web:5] }
  - skein: service promote web
    wait: 20
    runs: { web: [shop/web:5, shop/web:5, shop/web:5] }
  - skein: service rollback --to 1 web
    runs: { web: [shop/web:4, shop/web:4, shop/web:4] }

a volume moves with its service:
  - skein: service create --name db --constraint node.hostname==n2 --mount source=db-data,target=/data redis:7
  - skein: service update --constraint-rm node.hostname==n2 db
    runsOn: { db: [n2] }
  - skein: volume move db-data --to n3
    wait: 20
    runsOn: { db: [n3] }
    data: { db-data: [n3] }
  - skein: node update --availability pause n1
  - skein: node drain n3 --move-data
    wait: 20
    runsOn: { db: [n2] }
    data: { db-data: [n2] }

a job runs on demand:
  - skein: service create --name nightly --schedule "0 3 * * *" example/report:1.0
  - skein: job run nightly
  - skein: job history nightly
    prints: '[Ss]ucceeded|[Cc]omplete'

a dry run changes nothing, and a stack is rolled back:
  - write: { shop.yml: '{ name: shop, services: { web: { image: "web:1" } } }' }
    skein: deploy ./shop.yml
  - write: { shop.yml: '{ name: shop, services: { web: { image: "web:2" } } }' }
    skein: deploy --dry-run ./shop.yml
    runs: { shop_web: [web:1] }
  - skein: deploy ./shop.yml
    runs: { shop_web: [web:2] }
  - skein: stack rollback shop
    runs: { shop_web: [web:1] }

a pipeline detects changes, and deploys them:
  - write:
      compose.yaml: |
        services:
          web: { image: web:1, x-skein: { routes: [shop.example.com:80] } }
    skein: deploy --name shop --dry-run --exit-code ./compose.yaml
    exit: 2
    runs: { shop_web: [] }
  - skein: 'deploy --name shop --atomic --timeout 10m --message "CI: v1" ./compose.yaml'
    runs: { shop_web: [web:1] }
  - skein: deploy --name shop --dry-run --exit-code ./compose.yaml
  - skein: stack history shop
    prints: 'CI: v1'
  - skein: route ls --filter target=shop_ --no-dns
    prints: shop\.example\.com

a secret is rotated:
  - write: { password.txt: first, password-2.txt: second }
    skein: secret create db-password ./password.txt
  - skein: service create --name db --secret db-password --env POSTGRES_PASSWORD_FILE=/run/secrets/db-password postgres:17
  - skein: secret rm db-password
    exit: 1
  - skein: secret create db-password-2 ./password-2.txt
  - skein: service update --secret-rm db-password --secret-add source=db-password-2,target=db-password db
    runs: { db: [postgres:17] }
  - skein: service inspect db
    json:
      - Spec:
          TaskTemplate:
            ContainerSpec: { Secrets: [{ SecretName: db-password-2, File: { Name: db-password } }] }

a node is drained, returns, and gets its share again:
  - skein: service create --name exporter --mode global prom/node-exporter
  - skein: service create --name web --replicas 3 nginx
  - skein: node drain --plan n2
    runsOn: { web: [n1, n2, n3] }
  - skein: node drain n2
    runsOn: { exporter: [n1, n3] }
  - skein: node update --availability active n2
  - skein: rebalance --max-moves 2 web
    wait: 20
    runsOn: { web: [n1, n2, n3], exporter: [n1, n2, n3] }

a stack is stopped, started and restarted:
  - write: { compose.yml: 'services: { web: { image: "web:1" } }' }
    skein: deploy ./compose.yml
  - skein: stack stop app
    runs: { app_web: [] }
  - skein: stack start app
    runs: { app_web: [web:1] }
  - skein: restart app
    runs: { app_web: [web:1] }

a service with data is renamed:
  - write:
      compose.yml: |
        services:
          db: { image: postgres:17, volumes: [data:/var/lib/postgresql/data] }
        volumes: { data: {} }
    skein: deploy ./compose.yml
    data: { app_data: [n1] }
  - write:
      compose.yml: |
        services:
          postgres: { image: postgres:17, volumes: [data:/var/lib/postgresql/data] }
        volumes: { data: {} }
    skein: deploy --prune ./compose.yml
    runsOn: { app_db: [], app_postgres: [n1] }
    data: { app_data: [n1] }

members of a group get different images:
  - write:
      compose.yml: |
        services:
          a: { image: "${A:-kv:1}", volumes: [a:/data] }
          b: { image: "${B:-kv:1}", volumes: [b:/data] }
          c: { image: kv:1, volumes: [c:/data] }
        volumes: { a: {}, b: {}, c: {} }
    skein: deploy ./compose.yml
  - write: { .env: "A=left:1\nB=right:1\n" }
    skein: deploy ./compose.yml
    runs: { app_a: [left:1], app_b: [right:1], app_c: [kv:1] }

a file names the image that another stack builds:
  - write:
      Dockerfile: FROM scratch
      compose.yml: |
        services:
          web: { build: . }
          worker: { image: shop-web }
    skein: deploy --dry-run --name staging ./compose.yml
    prints: '^Warning: .*uses image shop-web'

a new directory replaces one that holds no database:
  - skein: service create --name web --constraint node.hostname==n2 --mount type=bind,source=/opt/old,target=/files web:1
  - skein: service update --mount-add type=bind,source=/opt/new,target=/files web
    prints: '^Warning: .*/opt/old .*left behind on n2'
    data: { /opt/old: [n2], /opt/new: [n2] }

a volume that holds no database gets another target:
  - skein: service create --name web --mount source=files,target=/old web:1
  - skein: service update --mount-rm /old --mount-add source=files,target=/new web
    prints: '^Warning: .*/new instead of /old'
    runs: { web: [web:1] }

a new path waits for a node that is down, and then uses its data:
  - directories: { n3: /opt/web }
    powerOff: n3
    write: { compose.yml: 'services: { web: { image: "web:1", volumes: [/opt/web:/d] } }' }
    skein: deploy --detach ./compose.yml
    wait: 60
    runs: { app_web: [] }
  - skein: why app_web
    prints: n3 could not be checked.*--force
  - powerOn: n3
    runsOn: { app_web: [n3] }
    data: { /opt/web: [n3] }

a new path stops waiting for a node that is removed:
  - powerOff: n3
    skein: service create --detach --name web --mount type=bind,source=/opt/web,target=/d web:1
    prints: '^Warning: .*n3 could not be checked'
    wait: 20
    runs: { web: [] }
  - skein: node demote n3
  - skein: node rm n3
    wait: 20
    runs: { web: [web:1] }

replicas that hold no database are made to share one copy:
  - skein: service create --name web --replicas 2 --constraint node.hostname!=n1 --mount source=files,target=/files web:1
    data: { files: [n2, n3] }
  - skein: volume settle files --node n2
    prints: '^Warning: .*copy of volume files on node n3'
  - skein: service update --force web
    runsOn: { web: [n2, n2] }
    data: { files: [n2, n3] }

a network is taken from a service without --force:
  - write:
      compose.yml: |
        services:
          web: { image: web:1, networks: [front, back], depends_on: [db] }
          db: { image: db:1, networks: [back] }
        networks: { front: {}, back: {} }
    skein: deploy ./compose.yml
  - skein: service update --network-rm app_back app_web
    runs: { app_web: [web:1] }

an update is paused, resumed and rolled back:
  - skein: service create --name web --replicas 2 --update-delay 60s web:1
    wait: 70
  - skein: service update --detach --image web:2 web
    wait: 20
  - skein: service pause web
    wait: 90
    runs: { web: [web:1, web:2] }
  - skein: service resume web
    runs: { web: [web:2, web:2] }
  - skein: service rollback web
    runs: { web: [web:1, web:1] }

a database gets a replica that has its own copy:
  - skein: service create --name db --constraint node.hostname!=n1 --mount source=data,target=/data redis:7
  - skein: service update --replicas-max-per-node 1 --replicas 2 db
    runsOn: { db: [n2, n3] }
    data: { data: [n2, n3] }

a database is mounted at both targets, and then only at the new one:
  - skein: service create --name db --mount source=data,target=/data redis:7
  - skein: service update --mount-add source=data,target=/srv/data db
  - skein: service update --mount-rm /data db
    runs: { db: [redis:7] }

an application decrypts a value itself:
  - write:
      compose.yml: |
        services:
          web:
            image: web:1
            environment: { PASSWORD: "ENC[AES256_GCM,data:YQ==,iv:YQ==,tag:YQ==,type:str]" }
            x-skein: { allow_ciphertext: true }
    skein: deploy ./compose.yml
    runs: { app_web: [web:1] }

a release is rolled back with its data:
  - write:
      .env: TAG=1
      compose.yml: |
        services:
          db: { image: "store:${TAG}", volumes: ["data:/data"] }
        volumes: { data: {} }
        x-skein: { checkpoint: true }
    skein: deploy ./compose.yml
    wait: 120
  - store: { app_data: before }
    write: { .env: TAG=2 }
    skein: deploy ./compose.yml
    wait: 120
  - store: { app_data: after }
    skein: stack rollback --with-data --yes app
    runs: { app_db: [store:1] }
    holds: { app_data: before }

a risky deploy is stopped before it changes anything:
  - write:
      .env: TAG=1
      compose.yml: |
        services:
          db: { image: "store:${TAG}", ports: ["5432:5432"], volumes: ["data:/data"] }
        volumes: { data: {} }
    skein: deploy ./compose.yml
  - write: { .env: TAG=2 }
    skein: deploy --fail-on interruption ./compose.yml
    exit: 10
    restarts: []

a service has a pre_start step:
  - write:
      compose.yml: |
        services:
          web: { image: web:1, pre_start: [{ command: migrate }] }
    skein: deploy ./compose.yml
    runs: { app_web: [web:1] }

a service changes its mode:
  - write:
      .env: MODE=replicated
      compose.yml: |
        services:
          web: { image: web:1, deploy: { mode: "${MODE}" } }
    skein: deploy ./compose.yml
  - write: { .env: MODE=global }
    skein: deploy ./compose.yml
    wait: 60
    runsOn: { app_web: [n1, n2, n3] }
