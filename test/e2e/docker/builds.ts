// Tests that build images and roll them out. They must pass on any cluster, whichever image store
// its engines use.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { FROM_BUSYBOX } from '../../lab/images.ts'
import type { Host } from '../../lab/lab.ts'
import type { Cluster } from '../../support/cluster.ts'

const IMAGE = 'skein/tools:1'

/**
 * Runs a script on a host, with the newest docker CLI pointed at the cluster socket.
 * @throws Error with the output if the script fails
 */
async function typed(host: Host, script: string): Promise<string> {
  const { code, stdout, stderr } = await host.exec(['bash', '-c', `set -e; ${script}`], {
    timeoutMs: 180_000,
    env: {
      DOCKER_HOST: 'unix:///run/skein/skein.sock',
      DOCKER_CONFIG: join(host.dir, 'builds-config'),
      BUILDKIT_PROGRESS: 'plain',
      COMPOSE_PROGRESS: 'plain',
    },
  })
  if (code !== 0) throw new Error(`${script} exited with ${code}: ${stderr}${stdout}`)
  return stdout.trimEnd()
}

/** Covers build secrets, the build cache, the classic builder and `skein deploy --build`. */
export async function buildsRunEverywhere(t: Test, cluster: Cluster): Promise<void> {
  const [h1, h2] = cluster.lab.hosts
  if (!h1 || !h2) throw new Error('the lab has too few hosts')
  const dir = join(h2.dir, 'project')
  mkdirSync(dir, { recursive: true })
  const write = (name: string, text: string): void => writeFileSync(join(dir, name), text)

  await t.test(
    'build secrets are not stored in the image, and all managers share the build cache',
    async t => {
      const log = 'RUN --mount=type=secret,id=word wc -c < /run/secrets/word > /text'
      write('secret.Dockerfile', `${FROM_BUSYBOX}\n${log}\n`)
      write('word', 'sesame')
      const build = `docker build -f ${dir}/secret.Dockerfile --secret id=word,src=${dir}/word -t secret:1 ${dir} 2>&1`
      const cached = /\] RUN .*\n#\d+ CACHED/
      t.notMatch(await typed(h2, build), cached)
      t.match(await typed(h1, build), cached)
      t.equal(await typed(h1, 'docker run --rm secret:1 cat /text'), '6')
      t.match(await typed(h1, 'docker buildx du && docker builder prune -af'), /Total:/)
    },
  )

  await t.test('the classic builder works, even on a cluster network', async t => {
    write('classic.Dockerfile', `FROM ${IMAGE}\nRUN ping -c 1 -W 5 peer > /text\n`)
    const said = await typed(
      h2,
      `docker network create lan && docker run -d --name peer --network lan ${IMAGE} sleep 1000
      DOCKER_BUILDKIT=0 docker build --network lan -f ${dir}/classic.Dockerfile -t classic:1 ${dir}
      docker run --rm classic:1 cat /text && docker rm -f peer && docker network rm lan`,
    )
    t.match(said, / 0% packet loss/)
  })

  await deploysBuilds(t, cluster, dir)
}

/** Tests `skein deploy` with a Compose file that was written for a single host. */
async function deploysBuilds(t: Test, cluster: Cluster, dir: string): Promise<void> {
  const { hosts } = cluster.lab
  const [h1] = hosts
  if (!h1) throw new Error('the lab has too few hosts')
  mkdirSync(join(dir, 'conf'), { recursive: true })
  const write = (name: string, text: string): void => writeFileSync(join(dir, name), text)
  const deploy = `${cluster.command('--progress', 'plain', 'deploy').join(' ')}`

  await t.test('a Compose file with build: and local directories runs on every node', async t => {
    write('Dockerfile', `${FROM_BUSYBOX}\nCOPY text ignored* /\nENTRYPOINT ["false"]\n`)
    write('.dockerignore', 'ignored\n')
    write('ignored', 'x')
    write('text', 'five')
    write('conf/greeting', 'hello')
    write('conf/empty', '')
    write(
      'stack.yml',
      `name: shop
services:
  web:
    build: .
    entrypoint: ""
    command: sleep 1000
    init: true
    volumes: ["./conf:/conf:ro"]
    tmpfs: ["/scratch:exec,size=1m,uid=5"]
    logging: { options: { max-size: 1m } }
    deploy:
      replicas: ${hosts.length}
      placement: { max_replicas_per_node: 1 }
      update_config: { parallelism: 0, monitor: 200ms }
`,
    )
    await typed(h1, `${deploy} ${dir}/stack.yml`)
    const inside =
      'cat /text /conf/greeting /conf/empty; stat -c %u /scratch; ls /conf; touch /conf/x 2>&1'
    for (const host of hosts) {
      const id = await host.docker('ps', '-q', '--filter', 'name=^/shop_web')
      const { stdout } = await host.exec(['docker', 'exec', id, 'sh', '-c', inside], {})
      t.match(stdout, /^fivehello5\nempty\ngreeting\n.*Read-only file system/)
    }
    write('text', 'six')
    await typed(h1, `${deploy} --build ${dir}/stack.yml`)
    for (const host of hosts) {
      const id = await host.docker('ps', '-q', '--filter', 'name=^/shop_web')
      t.equal(await host.docker('exec', id, 'sh', '-c', 'cat /text /ignored || true'), 'six')
    }
    const ids = await typed(
      h1,
      `docker images -q --no-trunc shop-web; docker image inspect -f '{{.Id}}' shop-web
docker inspect -f '{{.Image}}' $(docker ps -q --filter name=shop_web)`,
    )
    t.equal(new Set(ids.split('\n')).size, 1, `every command shows the same image ID: ${ids}`)
    t.match(await typed(h1, `${deploy} --build ${dir}/stack.yml 2>&1`), /0 services changed/)
    await typed(h1, `${cluster.command('stack', 'rm', 'shop').join(' ')}`)
  })
}
