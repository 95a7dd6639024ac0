// The application under test: one web server on each machine. To respond to a request on its
// published port, a server looks up the other server by name and fetches a page from it.
import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { spawnInHost } from '../../lab/holder.ts'
import { signal } from '../../lab/processes.ts'
import { until } from '../../support/cluster.ts'
import { BUSYBOX, busyboxArchive, busyboxImage } from './busybox.ts'
import { SLOW_MS, type Site } from './site.ts'

const SERVERS = [
  { name: 'front', node: 'h1', port: 8081, peer: 'back' },
  { name: 'back', node: 'h2', port: 8082, peer: 'front' },
] as const

/** `/` uses the encrypted network. `/?plain` uses the other network. */
const RELAY = `#!/bin/sh
case $QUERY_STRING in plain*) host=$PEER-plain ;; *) host=$PEER-secure ;; esac
if page=$(wget -qO- "http://$host/name?$QUERY_STRING" 2>&1); then status='200 OK'; else status='502 Failed'; echo "$page" >&2; fi
printf 'HTTP/1.0 %s\\r\\n\\r\\n%s reached %s\\n' "$status" "$NAME" "$page"
`

/** With `live-restore`, a shutdown waits 90 seconds for a container that ignores SIGTERM. */
const service = ({ name, node, port, peer }: (typeof SERVERS)[number]): string => `
  ${name}:
    image: ${BUSYBOX}
    pull_policy: never
    command: [sh, -c, 'echo ${name} > /www/name; trap exit TERM; httpd -f -h /www & wait']
    environment: { NAME: ${name}, PEER: ${peer} }
    ports: ['${port}:80']
    networks: { secure: { aliases: [${name}-secure] }, plain: { aliases: [${name}-plain] } }
    deploy: { placement: { constraints: [node.hostname == ${node}] } }`

/** The names `front` and `back` exist on both networks, so each network has its own alias. */
const COMPOSE = `services:${SERVERS.map(service).join('')}
networks:
  plain: { driver_opts: { encrypted: 'false' } }
  secure: {}
`

export async function deployShop(site: Site): Promise<void> {
  const image = await busyboxImage([
    { path: 'www', mode: 0o755 },
    { path: 'www/cgi-bin', mode: 0o755 },
    { path: 'www/cgi-bin/index.cgi', mode: 0o755, content: Buffer.from(RELAY) },
  ])
  const archive = join(site.lab.client.dir, 'busybox.tar')
  writeFileSync(archive, await busyboxArchive(image))
  await site.both(machine => machine.loadImages(archive))
  site.laptop.write('shop/compose.yml', COMPOSE)
  await site.laptop.admin('cd shop; skein deploy --detach -f compose.yml')
}

/** For each machine, the URL of the server that runs on the other machine. */
export function crossUrls({ h1, h2 }: Site): readonly string[] {
  return [`http://${h1.address}:8082/`, `http://${h2.address}:8081/`]
}

/** Waits until each server responds through each machine. */
export async function untilServing(site: Site): Promise<void> {
  const urls = SERVERS.flatMap(({ port }) =>
    [site.h1, site.h2].map(({ address }) => `http://${address}:${port}/`),
  )
  const expected = `${'front reached back\n'.repeat(2)}${'back reached front\n'.repeat(2)}`
  let pages = ''
  await until(
    async () => {
      pages = await site.laptop.sh(`curl -sS -m 15 --fail-early ${urls.join(' ')} 2>&1 || sleep 1`)
      return pages === expected
    },
    SLOW_MS,
    async () =>
      `unexpected responses from ${urls.join(' ')}:\n${pages}${await site.laptop.admin('skein stack ps shop 2>&1 || true')}`,
  )
}

/** Checks names, published ports and encryption. */
export async function shopWorks(t: Test, site: Site, when: string): Promise<void> {
  await untilServing(site)
  t.pass(`names and published ports work ${when}`)
  const [secret, control] = [randomUUID(), `plain-${randomUUID()}`]
  const { h1, h2 } = site
  // The laptop contacts each server on its own machine, so only the servers' own requests carry the
  // markers from one machine to the other. The control comes last, and shows that the capture
  // works.
  const urls = [secret, control].flatMap(marker => [
    `http://${h1.address}:8081/?${marker}`,
    `http://${h2.address}:8082/?${marker}`,
  ])
  const wire = await capture(site, control, () =>
    site.laptop.sh(`curl -sSf -m 60 --retry 5 --fail-early '${urls.join("' '")}'`),
  )
  t.notOk(wire.includes(secret), `the encrypted network hides its traffic ${when}`)
}

/** Returns the packets between the machines, from before `work` until `last` appears in them. */
async function capture(site: Site, last: string, work: () => Promise<unknown>): Promise<Buffer> {
  const sw = site.lab.switch
  const file = join(sw.dir, `${last}.pcap`)
  const filter = `host ${site.h1.address} and host ${site.h2.address}`
  const tcpdump = await spawnInHost(
    sw,
    ['tcpdump', '-Z', 'root', '-i', site.h1.name, '-U', '-w', file, filter],
    { logFile: `${file}.log` },
  )
  const contains = (path: string, text: string): Promise<unknown> =>
    until(
      async () => readFileSync(path).includes(text),
      10_000,
      () => `"${text}" does not appear in ${path}`,
    )
  try {
    await contains(`${file}.log`, 'listening on')
    await work()
    await contains(file, last)
    return readFileSync(file)
  } finally {
    signal(tcpdump, 'SIGKILL')
  }
}
