// Names that another stack relies on, and the passwords that a role must not receive.
import { writeFileSync } from 'node:fs'
import type { Test } from 'tap'
import type { World } from './world.ts'
import { until } from '../../support/cluster.ts'
import { ensurePackages } from '../../lab/install.ts'

const QUICK = '--detach --stop-signal SIGKILL'
const WEB = 'skein/tools:1 web'
const IN_SHOP = '--label com.docker.stack.namespace=shop'
const PAGE = '/cgi-bin/whoami'

const words = (line: string): string[] => line.split(/\s+/)

async function untilStatus(
  { cluster: { lab } }: World,
  site: string,
  status: string,
): Promise<void> {
  for (const { name, address } of lab.hosts) {
    const curl = words(
      `curl -s -m 10 -o /dev/null -w %{http_code} -H Host:${site} ${address}${PAGE}`,
    )
    let last = ''
    await until(
      async () => (last = (await lab.client.exec(curl)).stdout) === status,
      90_000,
      () => `${site} on ${name} responds with ${last} instead of ${status}`,
    )
  }
}

export async function guardNames(t: Test, world: World): Promise<void> {
  const { shop, blog } = world
  const admin = (line: string) => world.admin(...words(line))
  const why = async (site: string) => (await blog.skein('route', 'why', site)).stdout
  const inBlog = `${QUICK} --label com.docker.stack.namespace=blog`
  const sso = `service create ${QUICK} --name sso --route sso.test:80,tls=off`
  await admin('proxy update --read-labels')
  await admin(`${sso} ${WEB}`)
  await admin(
    `service create ${inBlog} --name blog_wiki --route wiki.test:80,tls=off,forward_auth=sso:80${PAGE} ${WEB}`,
  )
  await untilStatus(world, 'wiki.test', '200')

  await admin('service rm sso')
  const staff = '--label traefik.http.middlewares.staff.ipallowlist.sourcerange=0.0.0.0/0'
  t.has(await shop.skein(...words(`${sso} ${IN_SHOP} ${staff} ${WEB}`)), { code: 0 })
  const router = 'traefik.http.routers.staff'
  await admin(`service create ${inBlog} --name blog_staff --label ${router}.rule=Host(\`staff.test\`)
    --label ${router}.entrypoints=web --label ${router}.middlewares=staff
    --label traefik.http.services.staff.loadbalancer.server.port=80 ${WEB}`)
  await untilStatus(world, 'sso.test', '200')
  for (const site of ['wiki.test', 'staff.test']) await untilStatus(world, site, '503')
  t.match(await why('wiki.test'), 'sso now belongs to another stack')
  t.match(await why('staff.test'), 'middleware staff is not defined by this stack')

  await admin(`service update -d --label-add ${router}.middlewares=staff@stack:shop blog_staff`)
  await untilStatus(world, 'staff.test', '200')
  await admin('service rm sso blog_wiki blog_staff')
  await admin('proxy update --read-labels=false')
}

export async function labelHashes(t: Test, { shop, admin }: World): Promise<void> {
  const hash = `{SHA}${'a'.repeat(27)}=`
  const label = `--label traefik.http.middlewares.login.basicauth.users=ada:${hash}`
  await admin(
    ...words(`service create ${QUICK} --name shop_login --replicas 0 ${IN_SHOP} ${label} ${WEB}`),
  )
  t.has(await shop.skein(...words('service update -d --label-add a=b shop_login')), { code: 0 })
  const { stdout } = await shop.skein('service', 'inspect', 'shop_login')
  t.match(stdout, 'users": "(hidden)')
  t.notMatch(stdout, hash)
  const stored = await admin('service', 'inspect', 'shop_login')
  t.match(stored, hash)
  t.notMatch(stored, '(hidden)')
  await admin('service', 'rm', 'shop_login')
}

export async function backupPassword(t: Test, { cluster, admin }: World): Promise<void> {
  await ensurePackages(['restic'], text => t.comment(text))
  const manager = cluster.firstHost()
  const isRejected = async (line: string) =>
    t.match(
      await cluster.skein(manager, ...words(line)),
      { code: 1, stderr: /password of the cluster's backups/ },
      line,
    )
  for (const name of ['old', 'new']) {
    writeFileSync(`${manager.dir}/${name}.env`, `RESTIC_PASSWORD=${name}\n`)
    await admin('secret', 'create', name, `${manager.dir}/${name}.env`)
    await admin(...words(`cluster backup --to ${manager.dir}/${name} --secret ${name}`))
  }
  await isRejected('backup-target create nightly --to /volumes --secret new --stack shop')
  for (const name of ['old', 'new']) await isRejected(`service create -d --secret ${name} ${WEB}`)
  const verify = `cluster backup verify --from ${manager.dir}/old --secret-file ${manager.dir}/old.env`
  t.match(await admin(...words(verify)), 'can read this backup')
  await admin('secret', 'rm', 'old', 'new')
}
