// Goal: docs/reference/ports.md is the only list of ports, and agrees with the code and the
// firewall profiles.
// Method: parse the page's tables, and compare them with the daemon's defaults, the constants of
// the data plane and the files in deploy/firewall.
import t from 'tap'
import { readFileSync, readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { PROFILE_PORTS } from '../../agent/network/host-firewall/diagnose.ts'
import { daemonCommand } from '../../daemon/config.ts'
import { DYNAMIC_PORT_MAX, DYNAMIC_PORT_MIN } from '../../manager/allocator/ports.ts'
import { HTTP_PORT, HTTPS_PORT } from '../../services/routes/settings.ts'
import {
  DNS_PORT,
  ENCRYPTED_VXLAN_PORT,
  VXLAN_PORT,
  WIREGUARD_PORT,
} from '../../services/net/reserved-ports.ts'

const root = resolve(import.meta.dirname, '../..')
const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const page = read('docs/reference/ports.md')
const rows = [...page.matchAll(/^\| (\d+\/(?:tcp|udp)) \|.*$/gm)].map(([text, port = '']) => ({
  port,
  text,
  profile: /`(Skein[\w ]*)` \|$/.exec(text)?.[1],
}))
/** The daemon's listen options, with their default ports. An option that is off has no port. */
const listeners = daemonCommand()
  .options.filter(({ long = '', hidden }) => !hidden && long.endsWith('listen'))
  .map(({ long = '', description }) => ({
    option: long.slice(2),
    port: /\(default: \S+:(\d+)\)/.exec(description)?.[1],
  }))

t.test('the page lists exactly the ports of the code', async t => {
  const tcp = [...listeners.flatMap(({ port }) => port ?? []), HTTP_PORT, HTTPS_PORT, DNS_PORT]
  const udp = [VXLAN_PORT, ENCRYPTED_VXLAN_PORT, WIREGUARD_PORT, DNS_PORT]
  t.same(
    rows.map(({ port }) => port).sort(),
    [...tcp.map(port => `${port}/tcp`), ...udp.map(port => `${port}/udp`)].sort(),
  )
  t.match(page, `from ${DYNAMIC_PORT_MIN} to ${DYNAMIC_PORT_MAX}`)
})

t.test('each port is listed with the option that changes it', async t => {
  for (const { option, port } of listeners) {
    const text = port === undefined ? page : rows.find(row => row.port === `${port}/tcp`)?.text
    t.match(text, `\`${option}\``)
  }
})

t.test('the firewall profiles open the ports that the page assigns to them', async t => {
  const names = [...new Set(rows.flatMap(({ profile }) => profile ?? []))]
  const listed = (name: string): string[] =>
    rows.flatMap(({ port, profile }) => (profile === name ? port : [])).sort()
  const serviceFile = (name: string): string => `${name.toLowerCase().replace(' ', '-')}.xml`
  t.same(ufwProfiles(), Object.fromEntries(names.map(name => [name, listed(name)])))
  t.same(
    firewalldServices(),
    Object.fromEntries(names.map(name => [serviceFile(name), listed(name)])),
  )
  t.same([...PROFILE_PORTS].sort(), listed('Skein'), 'skein doctor recommends the same profile')
})

t.test('no other page lists the ports between nodes', async t => {
  const numbers = PROFILE_PORTS.map(port => new RegExp(`\\b${Number.parseInt(port, 10)}\\b`))
  const copies = readdirSync(join(root, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.md') && file !== 'reference/ports.md')
    .filter(file => {
      const text = read(join('docs', file))
      return numbers.filter(number => number.test(text)).length > 2
    })
  t.same(copies, [], 'link to docs/reference/ports.md instead')
})

/** Returns the sorted ports of each profile. ufw writes them as `2377,2378/tcp|4790/udp`. */
function ufwProfiles(): Record<string, string[]> {
  const profiles = [...read('deploy/firewall/ufw/skein').matchAll(/^\[(.+)\][^[]*^ports=(.+)$/gm)]
  const expand = (group: string): string[] => {
    const [numbers = '', protocol] = group.split('/')
    return numbers.split(',').map(number => `${number}/${protocol}`)
  }
  return Object.fromEntries(
    profiles.map(([, name, ports = '']) => [name, ports.split('|').flatMap(expand).sort()]),
  )
}

/** Returns the sorted ports of each service file. */
function firewalldServices(): Record<string, string[]> {
  const directory = 'deploy/firewall/firewalld'
  return Object.fromEntries(
    readdirSync(join(root, directory)).map(file => {
      const ports = [...read(join(directory, file)).matchAll(/protocol="(\w+)" port="(\d+)"/g)]
      return [file, ports.map(([, protocol, number]) => `${number}/${protocol}`).sort()]
    }),
  )
}
