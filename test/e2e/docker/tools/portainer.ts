// Deploys the stack of docs/how-to/use-portainer.md with the test image, and sends requests from
// inside its tasks.
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { parse } from 'yaml'
import type { Host } from '../../../lab/lab.ts'

const PAGE = resolve(import.meta.dirname, '../../../../docs/how-to/use-portainer.md')
const STAND_IN = { image: 'skein/tools:1', stop_signal: 'SIGKILL' }

interface StackFile {
  readonly services: Record<string, { volumes?: string[] | undefined; command?: string[] }>
}

/** Returns the page's nth file. Its services run a web server on the given ports. */
export function stackOfPage(n: number, ports: readonly number[]): string {
  const blocks = [...readFileSync(PAGE, 'utf8').matchAll(/```yaml\n(.*?)```/gs)]
  const file = parse(blocks[n]?.[1] ?? '') as StackFile
  const servers = ports.map(port => `httpd -p ${port} -h /www; `).join('')
  const command = ['sh', '-c', `hostname > /www/index.html; ${servers}sleep 1000`]
  for (const [name, service] of Object.entries(file.services)) {
    const volumes = service.volumes?.map(each => each.replace(/^\/var\/lib\/docker/, DATA_ROOT))
    file.services[name] = { ...service, ...STAND_IN, command, volumes }
  }
  return JSON.stringify({ version: '3.8', ...file })
}

/** Each lab host has another data root, so it gets a link to it at this path. */
export const DATA_ROOT = '/srv/docker'
export const dataRootOf = (host: Host): string => join(host.dir, 'data')

export interface TaskShell {
  readonly run: (...argv: string[]) => Promise<string>
  /** Reads from the task's Docker socket. Rejects unless the status is 2xx. */
  readonly get: (path: string, filters?: object) => Promise<ReturnType<typeof JSON.parse>>
  readonly text: (path: string, filters?: object) => Promise<string>
}

export async function taskOn(host: Host, service: string): Promise<TaskShell> {
  const id = await host.docker('ps', '-q', '--filter', `label=io.skein.service.name=${service}`)
  const run = (...argv: string[]): Promise<string> => host.docker('exec', id, ...argv)
  const text: TaskShell['text'] = (path, filters) => {
    const url = new URL(`http://docker${path}`)
    if (filters) url.searchParams.set('filters', JSON.stringify(filters))
    return run('curl', '-fsS', '--unix-socket', '/var/run/docker.sock', url.href)
  }
  return { run, text, get: async (...request) => JSON.parse(await text(...request)) }
}
