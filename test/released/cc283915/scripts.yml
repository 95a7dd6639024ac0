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
