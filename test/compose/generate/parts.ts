// Generates values for service keys that have both a short and a long syntax.
import type { Draw } from './draw.ts'
import { labels, variables } from './values.ts'
import type { Yaml } from './yaml.ts'

export function ports(draw: Draw): Yaml {
  const port = (target: number): Yaml => {
    // A port cannot be published on both a specific address and all addresses.
    const published = 8000 + target * 10 + draw.between(0, 1) * 5
    const local = published + 20_000
    if (draw.chance(0.1)) return draw.number(target)
    if (draw.chance(0.25))
      return draw.map(
        { target: draw.number(target), published: draw.pick(`${published}`, `"${published}"`) },
        {
          protocol: draw.text('tcp', 'udp'),
          mode: draw.text('host', 'ingress'),
          host_ip: draw.text('0.0.0.0'),
          name: draw.text(`port-${draw.serial()}`),
          app_protocol: 'http',
        },
        0.3,
      )
    return draw.text(
      `${published}:${target}`,
      `${published}:${target}`,
      `${published}:${target}/${draw.pick('tcp', 'udp', 'UDP')}`,
      `0.0.0.0:${published}:${target}`,
      `${draw.pick('127.0.0.1', '[::1]')}:${local}:${target}`,
      `${draw.pick('127.0.0.1:', '0', '${EMPTY}')}:${target}`,
      `${published}-${published + 2}:${target}-${target + 2}`,
      `${local + 1}-${local + 3}:${target}`,
      `${target}-${target + 1}`,
    )
  }
  return draw.some(3, [22, 53, 80, 443]).map(port)
}

export function mounts(draw: Draw): Yaml {
  const hostPath = (): string =>
    draw.pick('./html', './html/', '.', '../shared', './a/../b', '/srv/app', '/srv/app/', '~/files')
  const volume = (): string => draw.pick('data', 'db-data', 'existing')
  const short = (target: string): string =>
    draw.text(
      target,
      `${volume()}:${target}${draw.pick('', '', ':ro', ':rw', ':nocopy', ':ro,nocopy', ':z')}`,
      `${volume()}:${target}/`,
      `${hostPath()}:${target}${draw.pick('', '', ':ro', ':ro,Z', ':rshared', ':cached')}`,
      `${hostPath()}:${target}`,
    )
  const long = (target: string): Yaml => {
    const bind = {
      propagation: draw.text('rslave', 'shared'),
      create_host_path: draw.boolean(),
      recursive: draw.pick('enabled', 'disabled'),
      selinux: 'z',
    }
    const type = draw.pick('volume', 'volume', 'bind', 'bind', 'tmpfs', 'image')
    const options = {
      volume: { nocopy: draw.boolean(), subpath: draw.text('sub/dir') },
      bind,
      tmpfs: { size: draw.size(16, 64), mode: draw.pick('01777', '0o755', '1023') },
      image: { subpath: draw.text('usr/share') },
    }[type]
    const source = { volume: volume(), bind: hostPath(), image: 'assets:1', tmpfs: undefined }[type]
    return draw.map(
      { type, source: source && draw.text(source), target: draw.text(target) },
      {
        read_only: draw.boolean(),
        consistency: type === 'bind' ? 'cached' : undefined,
        [type]: draw.map({}, options, 0.5),
      },
    )
  }
  return draw
    .some(3, ['/data', '/var/lib/app', '/etc/app', '/my files'])
    .map(target => (draw.chance(0.7) ? short(target) : long(target)))
}

/** Generates a service's `secrets:` or `configs:` entries. */
export function references(draw: Draw, declared: readonly string[]): Yaml {
  return draw.some(2, declared).map(source =>
    draw.chance(0.5)
      ? draw.text(source)
      : draw.map(
          { source: draw.text(source) },
          {
            target: draw.text(`/etc/${source}`, `${source}.txt`, `/run/secrets/${source}`),
            uid: draw.text('1000'),
            gid: draw.text('0', '33'),
            mode: draw.pick('0440', '0o400', '"0600"', '288', '0555'),
          },
        ),
  )
}

export function attachments(
  draw: Draw,
  { isSingle, index }: { readonly isSingle: boolean; readonly index: number },
): Yaml {
  const names = draw.some(3, ['default', 'front', 'back', 'proxy'])
  if (draw.chance(0.5)) return names.map(name => draw.text(name))
  const settings = (name: string): Yaml => {
    const isFixed = isSingle && name === 'back'
    return draw.map(
      {},
      {
        aliases: draw.texts(2, `alias${index}`, `svc${index}.internal`),
        ipv4_address: isFixed ? draw.text(`172.28.0.${10 + index}`) : undefined,
        ipv6_address: isFixed ? draw.text(`fd00:28::${10 + index}`) : undefined,
        driver_opts: { 'com.example.option': draw.pick('1', 'a') },
        priority: draw.pick('10', '100'),
      },
    )
  }
  return Object.fromEntries(names.map(name => [name, draw.chance(0.3) ? '' : settings(name)]))
}

export function build(draw: Draw): Yaml {
  const context = draw.text('.', './app', 'app/', '../shared', 'https://git.example/app.git#main')
  if (draw.chance(0.35)) return context
  return draw.map(
    draw.chance(0.8) ? { context } : {},
    {
      ...(draw.chance(0.85)
        ? {
            dockerfile: draw.text(
              '${EMPTY}',
              'Dockerfile.dev',
              'docker/Dockerfile',
              '/srv/Dockerfile',
            ),
          }
        : { dockerfile_inline: '|\nFROM scratch\nENV A=$$B' }),
      target: draw.text('production', 'dev', '${EMPTY}'),
      args: variables(draw),
      labels: labels(draw),
      secrets: [draw.pick<Yaml>('password', { source: 'api.key', target: 'key' })],
      ssh: draw.pick<Yaml>(
        ['default'],
        ['deploy=./a.env'],
        { default: '' },
        { deploy: '/keys/id' },
      ),
      cache_from: draw.texts(2, 'app:cache', 'type=local,src=/cache'),
      cache_to: draw.texts(1, 'type=inline', 'type=local,dest=/cache'),
      no_cache: draw.boolean(),
      pull: draw.boolean(),
      additional_contexts: draw.pairs(2, {
        assets: ['./assets', '/srv/assets'],
        base: ['docker-image://alpine:3'],
      }),
      extra_hosts: draw.pairs(2, { 'db.lan': ['192.0.2.1', '192.0.2.2'], mirror: ['192.0.2.9'] }),
      network: draw.text('host', 'none'),
      platforms: ['linux/amd64', ...(draw.chance(0.5) ? ['linux/arm64'] : [])],
      shm_size: draw.size(64, 2048),
      tags: draw.texts(2, 'app:1', 'app:latest'),
      entitlements: draw.texts(1, 'network.host'),
    },
    0.2,
  )
}
