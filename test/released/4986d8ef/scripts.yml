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
