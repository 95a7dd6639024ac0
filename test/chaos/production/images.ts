// Builds the scenario's base images from this machine's busybox and PostgreSQL, and serves them
// from a registry on the outside host.
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { programPath } from '../../lab/install.ts'
import type { Host } from '../../lab/lab.ts'
import { libraries } from '../../lab/rootfs.ts'
import { runOk } from '../../lab/run.ts'
import { until } from '../../support/cluster.ts'

const BUILD = `mkdir root && cd root
mkdir -p bin etc tmp www/cgi-bin && chmod 1777 tmp www
cp "$BUSYBOX" "$PROGRAMS"/* bin && mv bin/records bin/slow bin/index.cgi www/cgi-bin
for applet in $(bin/busybox --list); do [ -e bin/$applet ] || ln -s busybox bin/$applet; done
printf 'root:x:0:0::/:/bin/sh\\npostgres:x:999:999::/:/bin/sh\\napp:x:2000:2000::/:/bin/sh\\n' > etc/passwd
mkdir data && chown 2000:2000 data
tar -c . | docker import -c 'ENV PATH=/bin' -c 'CMD ["web"]' -c 'EXPOSE 8080' - $REGISTRY/base:1
cp -rL --parents "$@" .
tar -c . | docker import -c "ENV PATH=$BIN:/bin TZ=GMT PGDATA=/var/lib/postgresql/data" \\
  -c 'VOLUME /var/lib/postgresql/data' -c 'STOPSIGNAL SIGINT' -c 'CMD ["database"]' \\
  -c 'EXPOSE 5432' - $REGISTRY/postgres:1
docker push -q $REGISTRY/base:1
docker push -q $REGISTRY/postgres:1`

/** Starts a registry without authentication. @returns its address */
export async function startRegistry(host: Host): Promise<string> {
  const addr = `${host.address}:5000`
  const dir = join(host.dir, 'registry')
  const config = { version: 0.1, storage: { filesystem: { rootdirectory: dir } }, http: { addr } }
  writeFileSync(`${dir}.yml`, JSON.stringify(config))
  await host.spawn(['docker-registry', 'serve', `${dir}.yml`], { logFile: `${dir}.log` })
  await until(
    async () => (await host.exec(['curl', '-s', `http://${addr}/`])).code === 0,
    10_000,
    () => `the registry is not responding; see ${dir}.log`,
  )
  return addr
}

/** @param bin the directory that contains PostgreSQL's programs */
export async function pushBaseImages(builder: Host, registry: string, bin: string): Promise<void> {
  const programs = ['postgres', 'initdb', 'pg_isready'].map(name => join(bin, name))
  programs.push('/usr/bin/setpriv')
  const share = dirname(bin).replace('/lib/', '/share/')
  const files = new Set([
    ...programs,
    ...(await Promise.all(programs.map(libraries))).flat(),
    ...['plpgsql.so', 'dict_snowball.so'].map(name => join(bin, '../lib', name)),
    share,
    '/usr/share/zoneinfo/UTC',
  ])
  const env = {
    ...builder.env(),
    BUSYBOX: programPath('busybox') ?? '',
    PROGRAMS: join(import.meta.dirname, 'programs'),
    REGISTRY: registry,
    BIN: bin,
  }
  const argv = builder.command(['bash', '-eo', 'pipefail', '-c', BUILD, 'build', ...files], '/opt')
  await runOk(argv, { env, timeoutMs: 300_000, title: 'building the base images' })
}
