a stack is stopped, started and restarted:
  - write: { compose.yml: 'services: { web: { image: "web:1" } }' }
    skein: deploy ./compose.yml
  - skein: stack stop app
    runs: { app_web: [] }
  - skein: stack start app
    runs: { app_web: [web:1] }
  - skein: restart app
    runs: { app_web: [web:1] }

# Release 0.5 rejected the changes below.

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
