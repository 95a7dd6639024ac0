// A web application with PostgreSQL, whose second version migrates all of its data and then crashes
// for lack of a setting. It stores each upload as a file in a named volume, as a preview in an
// anonymous volume, and then as a row.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { POSTGRES_BINDS, postgresCommand, postgresPath } from '../../chaos/postgres.ts'
import type { Host } from '../../lab/lab.ts'
import type { RunResult } from '../../lab/run.ts'
import { type Cluster, until } from '../../support/cluster.ts'

export const CLIENTS = 4

const PHOTOS = `#!/bin/sh
set -e
trap '[ $? = 0 ] || printf "Status: 500\\r\\n\\r\\n"' EXIT
id=$QUERY_STRING
if [ "$REQUEST_METHOD" = POST ]; then
  head -c "$CONTENT_LENGTH" > /uploads/$id
  cp /uploads/$id /previews/$id
  psql -qc "insert into photos (id, checksum) values ($id, '$(sha256sum < /uploads/$id | head -c 64)')"
  page=stored
else
  page=$(psql -Atc "select json_build_object('version', $VERSION, 'rows', coalesce(json_agg(photos), '[]')) from photos")
  page="$page
$(find /uploads /previews -type f -exec sha256sum {} +)"
fi
printf 'Content-Type: text/plain\\r\\n\\r\\n%s' "$page"`

const START = `set -e
until pg_isready -q; do sleep 0.2; done
psql -qc 'create table if not exists photos (id int primary key, checksum text)'
if [ $VERSION = 2 ]; then
  psql -qc 'alter table photos drop column if exists checksum'
  rm -f /previews/*
  : "\${THEME:?is required}"
fi
printf %s "$PHOTOS" > /www/cgi-bin/photos && chmod +x /www/cgi-bin/photos
exec httpd -f -p 80 -h /www`

export interface Upload {
  readonly id: number
  readonly checksum: string
  readonly fromMs: number
  readonly toMs: number
  /** Why the upload failed, or '' if it was acknowledged. */
  readonly error: string
}

/** What the site reports. The maps have the checksums of the files by their IDs. */
export interface GalleryContents {
  readonly version: number
  readonly rows: readonly { readonly id: number; readonly checksum?: string }[]
  readonly uploads: ReadonlyMap<number, string>
  readonly previews: ReadonlyMap<number, string>
}

export interface GalleryLayout {
  /** The project directory on the first host. */
  readonly dir: string
  /** The source of PostgreSQL's mount. */
  readonly data: 'data' | './data'
  readonly databaseHost: Host
}

export class Gallery {
  readonly cluster: Cluster
  readonly #t: Test
  readonly #layout: GalleryLayout
  #uploader: number | undefined

  constructor(t: Test, cluster: Cluster, layout: GalleryLayout) {
    this.#t = t
    this.cluster = cluster
    this.#layout = layout
  }

  /** Runs a command line in the project directory, and logs its output. */
  async shell(line: string, input = ''): Promise<RunResult> {
    const { dir } = this.#layout
    const script = `mkdir -p ${dir} && cd ${dir} && ${line.replace(/^skein/, this.cluster.command()[0] ?? '')}`
    const options = { input, env: { NO_COLOR: '1' }, timeoutMs: 180_000 }
    const result = await this.cluster.firstHost().exec(['sh', '-c', script], options)
    this.#t.comment(`$ ${line}\n${result.stdout}${result.stderr}`)
    return result
  }

  async deploy(version: 1 | 2, settings: Record<string, string> = {}): Promise<RunResult> {
    const { data, databaseHost } = this.#layout
    const PATH = await postgresPath([], () => undefined)
    const service = (host: Host, script: string, mounts: readonly string[]) => ({
      command: ['sh', '-c', escaped(script)],
      volumes: [...POSTGRES_BINDS.map(bind => `${bind}:ro`), ...mounts],
      deploy: {
        placement: { constraints: [`node.hostname==${host.name}`] },
        update_config: { monitor: '1s' },
      },
    })
    const db = {
      ...service(databaseHost, postgresCommand(), [`${data}:/data`]),
      image: 'skein/tools:1',
      environment: { PATH },
      stop_signal: 'SIGINT',
    }
    const web = {
      ...service(this.cluster.firstHost(), START, ['uploads:/uploads', '/previews']),
      image: `skein/tools:${version}`,
      environment: { PATH, PHOTOS: escaped(PHOTOS), PGHOST: 'db', PGUSER: 'postgres', ...settings },
      healthcheck: { test: 'netstat -ltn | grep -q :80', interval: '1s', start_period: '60s' },
      stop_signal: 'SIGKILL',
      'x-skein': { routes: ['gallery.test:80,tls=off'] },
    }
    const volumes = { uploads: {}, ...(data === 'data' && { data: {} }) }
    const file = {
      name: 'gallery',
      services: { db, web },
      volumes,
      'x-skein': { checkpoint: true },
    }
    await this.shell('cat > compose.yml', JSON.stringify(file))
    return this.shell('skein deploy')
  }

  /** Waits until the site responds. */
  async contents(): Promise<GalleryContents> {
    const url = `http://${this.cluster.firstHost().address}/cgi-bin/photos`
    const curl = ['curl', '-sf', '-m', '20', '--noproxy', '*', '-H', 'Host: gallery.test', url]
    const page = await until(
      async () => (await this.cluster.lab.client.exec(curl)).stdout || undefined,
      15_000,
      () => this.cluster.run(this.cluster.firstHost(), 'stack', 'ps', 'gallery'),
    )
    const files = (dir: string): ReadonlyMap<number, string> =>
      new Map(
        [...page.matchAll(new RegExp(`^(\\w+) +${dir}/(\\d+)$`, 'gm'))].map(
          ([, checksum = '', id]) => [Number(id), checksum],
        ),
      )
    const database = JSON.parse(page.slice(0, page.lastIndexOf('}') + 1)) as GalleryContents
    return { ...database, uploads: files('/uploads'), previews: files('/previews') }
  }

  /** Starts the clients, and waits until they have stored some photos. */
  async startUploads(): Promise<void> {
    const script = join(import.meta.dirname, 'uploader.mjs')
    const argv = [process.execPath, script, this.cluster.firstHost().address, String(CLIENTS)]
    this.#uploader = (await this.cluster.lab.client.spawn(argv, { logFile: this.#log() })).pid
    await this.untilUploaded(20)
  }

  /** Waits for this many further uploads to be acknowledged. */
  async untilUploaded(count: number): Promise<void> {
    const stored = (): number => this.uploads().filter(({ error }) => error === '').length
    const wanted = stored() + count
    await until(
      async () => stored() >= wanted,
      15_000,
      () => `uploads are failing: ${this.uploads().at(-1)?.error}`,
    )
  }

  stopUploads(): void {
    if (this.#uploader !== undefined) process.kill(this.#uploader)
    this.#uploader = undefined
  }

  uploads(): readonly Upload[] {
    const lines = readFileSync(this.#log(), 'utf8').split('\n').slice(0, -1)
    return lines.map(line => JSON.parse(line) as Upload)
  }

  #log(): string {
    return join(this.cluster.lab.client.dir, 'uploads.log')
  }
}

/** Keeps Compose from interpolating the shell's variables. */
const escaped = (script: string): string => script.replaceAll('$', () => '$$')
