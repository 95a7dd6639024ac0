// Goal: a role that may only deploy its stack can build its own images from another machine with
// the standard clients, but cannot replace another team's image or access the host.
// Method: uses one manager with a real engine. skein, docker, buildx and Compose run on the lab's
// external client host.
import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'
import type { RunResult } from '../lab/run.ts'
import { clusterFor } from '../support/e2e.ts'

const IMAGE = 'skein/tools:1'
const DOCKERFILE = `# syntax=docker/dockerfile:1
FROM ${IMAGE}
ARG TEXT=none
RUN echo $TEXT > /text
STOPSIGNAL SIGKILL
CMD ["sleep", "1000"]
`
const DEPLOYED = 'name: shop\nservices:\n  web: { build: { context: ., args: [TEXT=deployed] } }\n'
const COMPOSED = `name: shop
networks: { default: { name: shop_composed } }
services:
  base: { build: { context: ., args: [TEXT=composed] } }
  job:
    build:
      dockerfile_inline: FROM base
      additional_contexts: { base: 'service:base' }
`
const CACHED = `FROM ${IMAGE}
ARG TEXT
RUN --mount=type=cache,target=/cache echo $TEXT >> /cache/log && cp /cache/log /text
`

const cluster = await clusterFor(t, 'builds', { hosts: 1 })
const [h1] = cluster.lab.hosts
const { client } = cluster.lab
if (!h1) throw new Error('the lab has no host')
client.disk.write('/srv/shop/Dockerfile', DOCKERFILE)
client.disk.write('/srv/shop/Dockerfile.cached', CACHED)
client.disk.write('/srv/shop/deployed.yml', DEPLOYED)
client.disk.write('/srv/shop/compose.yml', COMPOSED)
const permissions = ['view', 'logs', 'deploy', 'exec'].flatMap(name => ['--right', name])
await cluster.run(h1, 'role', 'create', ...permissions, '--stack', 'shop', 'shop')
const certs = (role: string): string => join(h1.dir, `certs-${role}`)
for (const role of ['shop', 'operator']) {
  mkdirSync(certs(role))
  await cluster.run(h1, 'user', 'create', '--role', role, role)
  await cluster.run(h1, 'user', 'cert', '--out', certs(role), role)
}

const run = (role: string, script: string, env: object = {}): Promise<RunResult> =>
  client.exec(['bash', '-ec', script], {
    cwd: '/srv/shop',
    timeoutMs: 120_000,
    env: {
      DOCKER_HOST: `tcp://${h1.address}:2443`,
      DOCKER_TLS_VERIFY: '1',
      DOCKER_CERT_PATH: certs(role),
      DOCKER_CONFIG: join(h1.dir, `config-${role}`),
      ...env,
    },
  })
async function allowed(role: string, script: string, env?: object): Promise<void> {
  const { code, stdout, stderr } = await run(role, script, env)
  if (code !== 0) throw new Error(`${script} exited with ${code}: ${stderr}${stdout}`)
}
const textOf = (image: string): Promise<string> =>
  h1.docker('run', '--rm', '--network', 'none', image, 'cat', '/text')

t.test('skein deploy --build works with a token', async t => {
  const created = await cluster.run(h1, 'token', 'create', '--role', 'shop', 'ci')
  const [token = ''] = /SKNUSR-\S+/.exec(created) ?? []
  const env = { SKEIN_HOST: `https://${h1.address}:2443`, SKEIN_TOKEN: token }
  await allowed('shop', `${resolve('deploy/skein')} deploy --build -f deployed.yml`, env)
  const id = await h1.docker('ps', '-q', '--filter', 'name=shop_web')
  t.equal(await h1.docker('exec', id, 'cat', '/text'), 'deployed')
})

t.test('the manager survives interrupted builds and a large context', async t => {
  client.disk.write('/srv/large/Dockerfile', `FROM ${IMAGE}\nCOPY big /\nRUN wc -c </big >/text\n`)
  client.disk.write('/srv/slow/Dockerfile', `FROM ${IMAGE}\nRUN timeout 30 yes\n`)
  await allowed(
    'shop',
    `head -c 50000000 /dev/zero > ../large/big
    for signal in INT KILL; do for context in large slow; do
      timeout -s $signal 1 docker build ../$context &>/dev/null || true
    done; done
    docker build -t shop-large ../large`,
  )
  t.equal(await textOf('shop-large'), '50000000')
})

t.test("docker builds, tags and removes the stack's images", async t => {
  await allowed('shop', 'docker build -t shop/api:1 --build-arg TEXT=buildkit .')
  t.equal(await textOf('shop/api:1'), 'buildkit')
  await allowed('shop', 'DOCKER_BUILDKIT=0 docker build -t shop_api --build-arg TEXT=classic .')
  await allowed('shop', 'docker tag shop_api shop-api:2; docker rmi shop_api')
  t.equal(await textOf('shop-api:2'), 'classic')
  t.equal(await h1.docker('images', '-q', 'shop_api'), '')
  await allowed('shop', 'docker compose up -d --build')
  t.equal(await h1.docker('exec', 'shop-job-1', 'cat', '/text'), 'composed')
  const onNetwork = '--network shop_composed -t shop-net --build-arg TEXT=connected'
  await allowed('shop', `DOCKER_BUILDKIT=0 docker build ${onNetwork} .`)
  t.equal(await textOf('shop-net'), 'connected')
})

t.test(
  "denies access to other stacks' image names, the host and other roles' build caches",
  async t => {
    await allowed('operator', 'docker build -t crm-web -f Dockerfile.cached --build-arg TEXT=crm .')
    await cluster.run(h1, 'network', 'create', '--attachable', 'crm_default')
    const classic = 'DOCKER_BUILDKIT=0 docker build'
    for (const [role, script, expected] of [
      [
        'shop',
        'docker build -t shop-x -t crm-web .',
        /image crm-web.* "images" permission.*shop-NAME/,
      ],
      ['shop', 'docker build -o type=image,name=crm-web .', /image crm-web.* "images" permission/],
      ['shop', `${classic} -t crm-web .`, /image crm-web.* "images" permission/],
      ['shop', 'docker tag shop/api:1 crm-web', /image crm-web.* "images" permission/],
      ['shop', 'docker rmi crm-web', /image crm-web.* "images" permission/],
      ['shop', 'docker pull crm-web', /image crm-web.* "images" permission/],
      ['shop', `${classic} --network crm_default .`, /crm_default.* "host" permission/],
      ['operator', `${classic} --network host .`, /network mode host.* "host" permission/],
      ['operator', 'docker build --network host .', /network.*host.* "host" permission/],
      [
        'operator',
        'docker build --allow security.insecure .',
        /security\.insecure.* "host" permission/,
      ],
      ['operator', 'docker build --cgroup-parent x .', /cgroup parent.* "host" permission/],
      [
        'operator',
        `docker build http://${h1.address}:1/x.tar`,
        /remote context.* "host" permission/,
      ],
    ] as const) {
      const { code, stderr } = await run(role, script)
      t.match({ failed: code !== 0, stderr }, { failed: true, stderr: expected }, script)
    }
    t.equal(await textOf('crm-web'), 'crm')
    await allowed('shop', 'docker build -t shop-x -f Dockerfile.cached --build-arg TEXT=shop .')
    t.equal(await textOf('shop-x'), 'shop')
  },
)
