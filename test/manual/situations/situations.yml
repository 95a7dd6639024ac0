# Situations whose outcome a reader of the guide should be able to predict. The keys are those of
# test/released/script.ts, and releases.ts explains the image tags.

an unchanged file restarts nothing:
  - write: &files1
      compose.yml: |
        services:
          web:
            image: web:1
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:17
            volumes: ["data:/var/lib/postgresql/data"]
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
  - write: *files1
    skein: deploy ./compose.yml
    wait: 70
    restarts: []

a changed variable restarts only its service:
  - write: *files1
    skein: deploy ./compose.yml
    wait: 70
  - write:
      compose.yml: |
        services:
          web:
            image: web:1
            environment: { MODE: b }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:17
            volumes: ["data:/var/lib/postgresql/data"]
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
    restarts: [app_web]

a new image of a dependency does not restart its dependents:
  - write: *files1
    skein: deploy ./compose.yml
    wait: 70
  - write:
      compose.yml: |
        services:
          web:
            image: web:1
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:17.2
            volumes: ["data:/var/lib/postgresql/data"]
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
    prints: "! interruption"
    restarts: [app_db]

read-only project files are on every node:
  - write: &files2
      compose.yml: |
        services:
          proxy: { image: "nginx:1", volumes: ["./site.conf:/etc/nginx/site.conf:ro"], deploy: { replicas: 3 } }
          api: { image: "api:1" }
      site.conf: |
        one
    skein: deploy ./compose.yml
    wait: 70
    runsOn: { app_proxy: [n1, n2, n3] }

an edited project file restarts the services that mount it:
  - write: *files2
    skein: deploy ./compose.yml
    wait: 70
  - write:
      compose.yml: |
        services:
          proxy: { image: "nginx:1", volumes: ["./site.conf:/etc/nginx/site.conf:ro"], deploy: { replicas: 3 } }
          api: { image: "api:1" }
      site.conf: |
        two
    skein: deploy ./compose.yml
    wait: 70
    restarts: [app_proxy]

the replicas that share a writable relative path run on its node:
  - write:
      compose.yml: |
        services:
          web: { image: "web:1", volumes: ["./uploads:/uploads"], deploy: { replicas: 2 } }
    skein: deploy ./compose.yml
    wait: 70
    runsOn: { app_web: [n1, n1] }

a task runs where its absolute path exists:
  - directories: { n3: /mnt/films }
  - write:
      compose.yml: |
        services:
          media: { image: "media:1", volumes: ["/mnt/films:/films"] }
    skein: deploy ./compose.yml
    wait: 70
    runsOn: { app_media: [n3] }

a global service mounts the socket of each node:
  - write:
      compose.yml: |
        services:
          agent: { image: "agent:1", volumes: ["/var/run/docker.sock:/var/run/docker.sock"], deploy: { mode: global } }
    skein: deploy ./compose.yml
    wait: 70
    runsOn: { app_agent: [n1, n2, n3] }

services that share a volume run on one node:
  - write:
      compose.yml: |
        services:
          web:
            image: web:1
            volumes: ["files:/files"]
            deploy: { placement: { constraints: [node.hostname == n3] } }
          worker: { image: "worker:1", volumes: ["files:/files"] }
        volumes: { files: {} }
    skein: deploy ./compose.yml
    wait: 70
    runsOn: { app_worker: [n3] }

replicas with an NFS volume are spread:
  - write:
      compose.yml: |
        services:
          web: { image: "web:1", volumes: ["share:/share"], deploy: { replicas: 3 } }
        volumes:
          share: { driver_opts: { type: nfs, o: addr=nas.test, device: ":/share" } }
    skein: deploy ./compose.yml
    wait: 70
    runsOn: { app_web: [n1, n2, n3] }

a crashing release without data is rolled back:
  - write: *files1
    skein: deploy ./compose.yml
    wait: 70
  - write:
      compose.yml: |
        services:
          web:
            image: web:crashes
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:17
            volumes: ["data:/var/lib/postgresql/data"]
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
    exit: 5
    runs: { app_web: [web:1, web:1] }

a missing image leaves the database running:
  - write: *files1
    skein: deploy ./compose.yml
    wait: 70
  - write:
      compose.yml: |
        services:
          web:
            image: web:1
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:missing
            volumes: ["data:/var/lib/postgresql/data"]
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
    exit: 5
    runs: { app_db: [postgres:17] }
    restarts: []

a new image that crashes on its data is not rolled back:
  - write:
      compose.yml: |
        services:
          web:
            image: web:1
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:17
            volumes: ["data:/var/lib/postgresql/data"]
            healthcheck: { test: [CMD, pg_isready] }
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
  - store: { app_data: orders }
  - write:
      compose.yml: |
        services:
          web:
            image: web:1
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:crashes
            volumes: ["data:/var/lib/postgresql/data"]
            healthcheck: { test: [CMD, pg_isready] }
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
    exit: 5
    runs: { app_db: [] }
    holds: { app_data: damaged }

with a checkpoint, a database that never became ready waits for your rollback:
  - write:
      compose.yml: |
        x-skein: { checkpoint: true }
        services:
          web:
            image: web:1
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:17
            volumes: ["data:/var/lib/postgresql/data"]
            healthcheck: { test: [CMD, pg_isready] }
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
  - store: { app_data: orders }
  - write:
      compose.yml: |
        x-skein: { checkpoint: true }
        services:
          web:
            image: web:1
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:crashes
            volumes: ["data:/var/lib/postgresql/data"]
            healthcheck: { test: [CMD, pg_isready] }
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 200
    exit: 5
    prints: skein stack rollback --with-data
    runs: { app_db: [] }
    holds: { app_data: damaged }
  - skein: stack rollback --with-data --yes app
    runs: { app_db: [postgres:17] }
    holds: { app_data: orders }

a rollback with data discards later writes:
  - write: &files3
      compose.yml: |
        x-skein: { checkpoint: true }
        services:
          web:
            image: web:1
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:17
            volumes: ["data:/var/lib/postgresql/data"]
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
  - store: { app_data: orders }
  - write: &files4
      compose.yml: |
        x-skein: { checkpoint: true }
        services:
          web:
            image: web:2
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:17
            volumes: ["data:/var/lib/postgresql/data"]
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
  - store: { app_data: newer orders }
  - skein: stack rollback --with-data --yes app
    wait: 70
    runs: { app_web: [web:1, web:1] }
    holds: { app_data: orders }

a plain rollback leaves the data as it is:
  - write: *files3
    skein: deploy ./compose.yml
    wait: 70
  - store: { app_data: orders }
  - write: *files4
    skein: deploy ./compose.yml
    wait: 70
  - store: { app_data: newer orders }
  - skein: stack rollback app
    wait: 70
    runs: { app_web: [web:1, web:1] }
    holds: { app_data: newer orders }

one service's failure does not roll back another:
  - write: &files5
      compose.yml: |
        services:
          shop: { image: "shop:1" }
          blog: { image: "blog:1" }
    skein: deploy ./compose.yml
    wait: 70
  - write: &files6
      compose.yml: |
        services:
          shop: { image: "shop:2" }
          blog: { image: "blog:crashes" }
    skein: deploy ./compose.yml
    wait: 70
    exit: 5
    runs: { app_shop: [shop:2], app_blog: [blog:1] }

an atomic deploy is rolled back as a whole:
  - write: *files5
    skein: deploy ./compose.yml
    wait: 70
  - write: *files6
    skein: deploy --atomic ./compose.yml
    wait: 70
    exit: 4
    runs: { app_shop: [shop:1], app_blog: [blog:1] }

a dependency that only has to start does not hold its dependents back:
  - write:
      compose.yml: |
        services:
          api: { image: "api:1" }
          web: { image: "web:1", depends_on: [api] }
    skein: deploy ./compose.yml
    wait: 70
  - write:
      compose.yml: |
        services:
          api: { image: "api:crashes" }
          web: { image: "web:2", depends_on: [api] }
    skein: deploy ./compose.yml
    wait: 70
    exit: 5
    runs: { app_api: [api:1], app_web: [web:2] }

a service that leaves the file keeps running without --prune:
  - write: *files5
    skein: deploy ./compose.yml
    wait: 70
  - write:
      compose.yml: |
        services:
          shop: { image: "shop:1" }
    skein: deploy ./compose.yml
    wait: 70
    runs: { app_blog: [blog:1] }

a renamed database takes over its volume:
  - write: *files1
    skein: deploy ./compose.yml
    wait: 70
  - store: { app_data: orders }
  - write:
      compose.yml: |
        services:
          web:
            image: web:1
            environment: { MODE: a }
            depends_on: [store]
            deploy: { replicas: 2 }
          store:
            image: postgres:17
            volumes: ["data:/var/lib/postgresql/data"]
        volumes: { data: {} }
    skein: deploy --prune ./compose.yml
    wait: 70
    runs: { app_db: [], app_store: [postgres:17] }
    holds: { app_data: orders }

a renamed volume starts empty, and the plan says that data is left behind:
  - write: *files1
    skein: deploy ./compose.yml
    wait: 70
  - store: { app_data: orders }
  - write:
      compose.yml: |
        services:
          web:
            image: web:1
            environment: { MODE: a }
            depends_on: [db]
            deploy: { replicas: 2 }
          db:
            image: postgres:17
            volumes: ["dta:/var/lib/postgresql/data"]
        volumes: { dta: {} }
    skein: deploy ./compose.yml
    wait: 70
    prints: "! data left behind"
    runs: { app_db: [postgres:17] }
    holds: { app_data: orders }

a removed stack finds its volume again:
  - write: *files1
    skein: deploy ./compose.yml
    wait: 70
  - store: { app_data: orders }
  - skein: stack rm app
    wait: 70
  - write: *files1
    skein: deploy ./compose.yml
    wait: 70
    runs: { app_db: [postgres:17] }
    holds: { app_data: orders }

a second replica of a database is rejected:
  - write: *files1
    skein: deploy ./compose.yml
    wait: 70
  - skein: service scale app_db=2
    wait: 70
    exit: 1
    runs: { app_db: [postgres:17] }

a drain moves tasks without data, and they do not move back:
  - write: &files7
      compose.yml: |
        services:
          web: { image: "web:1", deploy: { replicas: 3 } }
    skein: deploy ./compose.yml
    wait: 70
  - skein: node drain n2
    wait: 70
  - skein: node update --availability active n2
    wait: 600
    runsOn: { app_web: [n1, n1, n3] }

a drain stops a task whose volume is on the node:
  - write: &files8
      compose.yml: |
        services:
          db:
            image: postgres:17
            volumes: ["data:/var/lib/postgresql/data"]
            deploy: { placement: { constraints: [node.hostname != n1] } }
        volumes: { data: {} }
    skein: deploy ./compose.yml
    wait: 70
  - skein: node drain n2
    wait: 70
    runs: { app_db: [] }
    data: { app_data: [n2] }

tasks without data leave a lost node:
  - write: *files7
    skein: deploy ./compose.yml
    wait: 70
  - powerOff: n3
    wait: 120
    runsOn: { app_web: [n1, n1, n2] }

a database waits for its lost node:
  - write: *files8
    skein: deploy ./compose.yml
    wait: 70
  - powerOff: n2
    wait: 600
    runs: { app_db: [] }
  - powerOn: n2
    wait: 60
    runsOn: { app_db: [n2] }

a constraint does not move a database away from its volume:
  - write: *files8
    skein: deploy ./compose.yml
    wait: 70
  - write:
      compose.yml: |
        services:
          db:
            image: postgres:17
            volumes: ["data:/var/lib/postgresql/data"]
            deploy: { placement: { constraints: [node.hostname == n3] } }
        volumes: { data: {} }
    skein: deploy --timeout 2m ./compose.yml
    wait: 70
    exit: 6
    runsOn: { app_db: [n2] }
    data: { app_data: [n2] }

a deploy undoes a change that a command made:
  - write: *files7
    skein: deploy ./compose.yml
    wait: 70
  - skein: service update --image web:2 --replicas 1 app_web
    wait: 70
  - write: *files7
    skein: deploy ./compose.yml
    wait: 70
    runs: { app_web: [web:1, web:1, web:1] }
