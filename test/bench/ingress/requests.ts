// Sends load to a proxy, and measures the CPU time that it uses.
import { readFileSync } from 'node:fs'
import type { Host, Lab } from '../../lab/lab.ts'
import { processTree, ticksOf } from '../rest/processes.ts'

export const SITE = 's0.web0.test'
export const REQUESTS = 30_000
export const TICKS_PER_SECOND = 100
export const HTTPS_PORT = 443
export const PROTOCOLS = { 'HTTP/1.1': ['--h1', '--clients=32'], 'HTTP/2': ['--clients=4', '-m8'] }

export async function sendRequests(
  lab: Lab,
  address: string,
  flags: readonly string[],
  count = REQUESTS,
): Promise<void> {
  const argv = ['h2load', `--requests=${count}`, `--connect-to=${address}`, ...flags]
  const { stdout } = await lab.client.exec([...argv, `https://${SITE}/`], {
    timeoutMs: 300_000,
  })
  if (!stdout.includes(`status codes: ${count} 2xx`)) throw new Error(`h2load: ${stdout}`)
}

export async function listenerPid(host: Host, port: number): Promise<number> {
  const { stdout } = await host.exec(['ss', '-Hltnp', `sport = :${port}`])
  const pid = Number(/pid=(\d+)/.exec(stdout)?.[1])
  // Return HAProxy's master process, whose children are the workers.
  const parent = Number(/^PPid:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1])
  const nameOf = (each: number): string => readFileSync(`/proc/${each}/comm`, 'utf8')
  return nameOf(parent) === nameOf(pid) ? parent : pid
}

export function cpuSeconds(pid: number): number {
  return processTree(pid).reduce((sum, each) => sum + ticksOf(each).own, 0) / TICKS_PER_SECOND
}
