// The Compose files that the simulated cluster of the console tests deploys.

/** Markup that every page must render as plain text. */
export const MARKUP = '<img src=x onerror=alert(1)>\u001b[31mred'

export const SHOP = `name: shop
services:
  web:
    image: registry.example/shop/web:4.2
    ports: ['8080:80']
    environment: { GREETING: '${MARKUP.replace('\u001b', '')}' }
    configs: [rates]
    deploy: { replicas: 5, update_config: { parallelism: 1, order: start-first, monitor: 20s } }
  api:
    image: registry.example/shop/api:1.9
    secrets: [token]
    deploy: { replicas: 3, resources: { reservations: { cpus: '0.5', memory: 512M } } }
  db:
    image: postgres:17
    volumes: ['data:/var/lib/postgresql/data']
    deploy: { resources: { reservations: { cpus: '2', memory: 4G } } }
  worker:
    image: registry.example/shop/worker:2.0
    deploy: { replicas: 2 }
configs: { rates: { content: 'vat: 19' } }
secrets: { token: { external: true } }
volumes: { data: {} }
`
export const OTHERS = `name: infra
services:
  agent:
    image: prom/node-exporter:1.9
    deploy: { mode: global }
  train:
    image: registry.example/train:7
    deploy:
      replicas: 2
      placement: { constraints: [node.labels.gpu == true] }
  mail:
    image: mailserver:15
    deploy: { replicas: 0 }
  nightly:
    image: registry.example/report:2
    deploy: { mode: replicated-job }
    x-skein: { schedule: { cron: '0 3 * * *', timezone: Europe/Berlin } }
`

/** A stack whose second version is rolled out as a canary, after a pre-rollout command. */
export const till = (version: number): string => `name: till
services:
  cash:
    image: registry.example/cash:${version}
    deploy: { replicas: 3 }
    x-skein: { before: migrate --all, canary: { tasks: 1, bake: manual } }
`

export const SITE = `name: site
services:
  front:
    image: registry.example/front:3
    deploy: { replicas: 2 }
    x-skein:
      routes:
        - { host: shop.example.com, port: 8080 }
        - { host: shop.example.com, path: /api, port: 8080 }
        - { host: '*.preview.example.com', port: 8080 }
`
