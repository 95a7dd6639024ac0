a database starts in a new directory:
  - write:
      compose.yml: |
        services:
          db: { image: postgres:17, volumes: ["${PGDATA:-data}:/var/lib/postgresql/data"] }
        volumes: { data: {} }
    skein: deploy ./compose.yml
  - write: { .env: PGDATA=/opt/db }
    skein: deploy ./compose.yml
    exit: 1
    prints: would be empty .*skein deploy --force
  - skein: deploy --force --fail-on data-left-behind ./compose.yml
    exit: 10
    data: { /opt/db: [] }
  - skein: deploy --force ./compose.yml
    prints: 'data left behind: no available node has path /opt/db'
    runs: { app_db: [postgres:17] }

a database's volume gets another target:
  - skein: service create --name db --mount source=data,target=/var/lib/postgresql/data postgres:18
  - skein: service update --mount-rm /var/lib/postgresql/data --mount-add source=data,target=/var/lib/postgresql db
    exit: 1
    prints: without its data.*skein service update --force
  - skein: service update --force --mount-rm /var/lib/postgresql/data --mount-add source=data,target=/var/lib/postgresql db
    prints: '^Warning: .*the database may start without its data'

a database gets an empty replica, whose copy is then given up:
  - skein: service create --name db --constraint node.hostname!=n1 --mount source=data,target=/data redis:7
  - skein: service scale db=2
    exit: 1
    prints: holds a database.*add --force
  - skein: service scale --force db=2
    prints: '^Warning: .*holds a database'
    runsOn: { db: [n2, n3] }
  - skein: volume settle data --node n2
    exit: 1
    prints: skein volume settle --force
  - skein: volume settle data --node n2 --force
    prints: '^Warning: .*would all write'

a second service runs on a database:
  - skein: service create --name old --mount source=data,target=/data redis:7
  - skein: service create --name new --mount source=data,target=/data redis:7
    exit: 1
    prints: already runs the database.*skein service create --force
  - skein: service create --force --name new --mount source=data,target=/data redis:7
    prints: '^Warning: .*already runs the database'
    runs: { old: [redis:7], new: [redis:7] }

an exclusive volume gets another writer:
  - skein: service create --name db --mount source=data,target=/data,volume-exclusive db:1
  - write:
      compose.yml: |
        services:
          tool: { image: tool:1, volumes: [data:/data] }
        volumes: { data: { external: true } }
    skein: deploy ./compose.yml
    exit: 1
    prints: as exclusive.*skein deploy --force
  - skein: deploy --force ./compose.yml
    prints: 'second writer: .*as exclusive'
    runs: { app_tool: [tool:1] }

ciphertext is passed on:
  - write:
      compose.yml: |
        services:
          web:
            image: web:1
            environment: { PASSWORD: "encrypted:BAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA" }
    skein: deploy ./compose.yml
    exit: 1
    prints: skein deploy --force
  - skein: deploy --force ./compose.yml
    prints: '^Warning: .*encrypted'
    runs: { app_web: [web:1] }

a new path does not wait for a node that is down:
  - powerOff: n3
    write: { compose.yml: 'services: { web: { image: "web:1", volumes: [/opt/web:/d] } }' }
    skein: deploy --detach ./compose.yml
    wait: 20
    runs: { app_web: [] }
  - skein: deploy --force ./compose.yml
    prints: 'data left behind: path /opt/web starts empty'
    runs: { app_web: [web:1] }
