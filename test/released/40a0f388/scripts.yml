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
