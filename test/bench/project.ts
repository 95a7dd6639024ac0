// The Compose files that benchmarks deploy to both Skein and Swarm.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { stringify } from 'yaml'
import type { Host } from '../lab/lab.ts'
import { COMMAND, IMAGE } from './system.ts'

/** @returns the path of the Compose file */
export function writeProject(host: Pick<Host, 'dir'>, stack: string, compose: object): string {
  const dir = join(host.dir, 'projects', stack)
  mkdirSync(dir, { recursive: true })
  writeFileSync(join(dir, 'compose.yaml'), stringify(compose))
  return join(dir, 'compose.yaml')
}

/** Returns a Compose file with the service `web`, which has no replicas yet. */
export function emptyWebProject(deploy: object): object {
  // As process 1, the command ignores SIGTERM.
  const web = { image: IMAGE, command: COMMAND, stop_grace_period: '0s' }
  return { version: '3.8', services: { web: { ...web, deploy: { replicas: 0, ...deploy } } } }
}
