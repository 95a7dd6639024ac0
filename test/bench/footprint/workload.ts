// The workload of the footprint benchmark: ten small sites with four services each.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stringify } from 'yaml'
import type { Host } from '../../lab/lab.ts'
import { COMMAND, IMAGE } from '../system.ts'

export const STACKS: readonly string[] = Array.from({ length: 10 }, (_, at) => `site${at}`)

/** The command of each service of a stack. */
export const SERVICES: Readonly<Record<string, readonly string[]>> = {
  web: ['httpd', '-f', '-p', '80'],
  api: COMMAND,
  worker: COMMAND,
  cache: COMMAND,
}

export const SERVICE_COUNT = STACKS.length * Object.keys(SERVICES).length

/**
 * Writes the Compose file that Skein and Swarm both deploy. The services share the stack's default
 * network. Swarm ignores the label with the route.
 * @returns the path of the file
 */
export function writeComposeFile(host: Host, stack: string): string {
  const deploy = { labels: { 'skein.route': `${stack}.test:80,tls=off` } }
  const services = Object.entries(SERVICES).map(([name, command]) => [
    name,
    { image: IMAGE, command: [...command], ...(name === 'web' && { deploy }) },
  ])
  const file = join(host.dir, `${stack}.yml`)
  writeFileSync(file, stringify({ version: '3.8', services: Object.fromEntries(services) }))
  return file
}
