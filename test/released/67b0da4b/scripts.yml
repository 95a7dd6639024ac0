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
