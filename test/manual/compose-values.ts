// Compose keys that are supported, but not with every value. docs/reference/compose.md lists them,
// and test/cli/compose-values.test.ts deploys each example.
import type { IgnoredCategory } from '../../services/service/ignored-setting.ts'

export type RestrictedValue = ValueExample &
  (
    | { readonly result: 'rejected' }
    | { readonly result: 'warning'; readonly controls: IgnoredCategory }
  )

interface ValueExample {
  /** The key and the value, in Markdown. */
  readonly value: string
  readonly reason: string
  /** YAML that follows the `image:` line of a file's only service. */
  readonly example: string
  /** Matches what the deploy prints for the example. */
  readonly message: RegExp
}

export const RESTRICTED_VALUES: readonly RestrictedValue[] = [
  {
    value: '`isolation` other than `default`',
    result: 'rejected',
    reason: 'Windows containers are not supported',
    example: '    isolation: hyperv',
    message: /isolation: "hyperv" is only available on Windows/,
  },
  {
    value: '`userns_mode` other than `host`',
    result: 'rejected',
    reason: 'Docker Engine has no other mode',
    example: '    userns_mode: keep-id',
    message: /userns_mode: must be host/,
  },
  {
    value: 'a mount with `type: npipe` or `type: cluster`',
    result: 'rejected',
    reason: 'named pipes and CSI volumes are not supported',
    example: '    volumes: [{ type: cluster, source: a, target: /a }]',
    message: /type: must be one of volume, bind, tmpfs, image/,
  },
  {
    value: '`container:NAME` in `network_mode`, `pid`, `ipc` or `volumes_from`',
    result: 'rejected',
    reason: 'accepted only if a service in the file has that `container_name`',
    example: '    network_mode: container:other',
    message: /a service cannot join a standalone container/,
  },
  {
    value: 'a secret with a `driver`',
    result: 'rejected',
    reason: 'secret drivers are not supported; use `file`, `environment` or `external`',
    example: '    secrets: [key]\nsecrets:\n  key: { driver: vault }',
    message: /secret drivers are not supported/,
  },
  {
    value: 'a network with `driver: macvlan` or `driver: ipvlan`',
    result: 'rejected',
    reason: 'create the network first, as the error describes, and declare it as `external`',
    example: 'networks:\n  default: { driver: macvlan }',
    message: /macvlan networks must be configured per host/,
  },
  {
    value: 'a network with `enable_ipv4: false`',
    result: 'rejected',
    reason: 'every cluster network has IPv4 addresses',
    example: 'networks:\n  default: { enable_ipv4: false }',
    message: /IPv4 cannot be disabled/,
  },
  {
    value: 'a network with a plugin as its `driver`',
    result: 'rejected',
    reason: "an overlay network would not enforce the plugin's rules",
    example: 'networks:\n  default: { driver: weave }',
    message: /network plugins are not supported/,
  },
  {
    value:
      'a [restriction in `driver_opts`](restrictions.md#network-options), such as `enable_icc: false`',
    result: 'rejected',
    reason: 'a cluster network cannot enforce it',
    example:
      'networks:\n  default: { driver_opts: { com.docker.network.bridge.enable_icc: "false" } }',
    message: /enable_icc: containers on a cluster network can always reach each other/,
  },
  {
    value: '`internal: true` or a restriction in `driver_opts` on an `external` network',
    result: 'rejected',
    reason: 'a deploy does not change an external network',
    example: 'networks:\n  default: { external: true, name: shared, internal: true }',
    message: /internal: cannot be set on an external network/,
  },
  {
    value: 'a port that is published only on `[::]`',
    result: 'rejected',
    reason: 'it would be open on IPv4 too',
    example: '    ports: ["[::]:80:80"]',
    message: /port 80 cannot be published only on IPv6/,
  },
  {
    value: 'a volume option such as `noexec`, `nosuid` or `readonly`',
    result: 'rejected',
    reason: 'the mount would not be restricted; `ro` is supported',
    example: '    volumes: ["/tmp:/a:noexec"]',
    message: /volume option "noexec" would not restrict the mount/,
  },
  {
    value: 'the [other `driver_opts`](restrictions.md#network-options) of single-host networks',
    result: 'warning',
    controls: 'naming',
    reason: 'ignored because they only apply to single-host networks',
    example: 'networks:\n  default: { driver_opts: { parent: eth0 } }',
    message: /parent is ignored/,
  },
  {
    value: '`ipam.driver` other than `default`',
    result: 'warning',
    controls: 'naming',
    reason: 'ignored because the cluster assigns IP addresses',
    example: 'networks:\n  default: { ipam: { driver: dhcp } }',
    message: /ipam\.driver: ignored/,
  },
  {
    value: '`network_mode: bridge`',
    result: 'warning',
    controls: 'naming',
    reason: "the stack's default network is used, because the default bridge is local to each host",
    example: '    network_mode: bridge',
    message: /using the stack's default network instead/,
  },
  {
    value: 'a range of published ports for one container port, as in `81-85:80`',
    result: 'warning',
    controls: 'naming',
    reason: 'the first port of the range is used',
    example: '    ports: ["81-85:80"]',
    message: /using 81, the first port/,
  },
  {
    value: 'a port on an IPv6 address other than `::` and `::1`',
    result: 'warning',
    controls: 'extra access',
    reason: 'the port is not published',
    example: '    ports: ["[2001:db8::1]:80:80"]',
    message: /port 80 on 2001:db8::1 is ignored/,
  },
  {
    value: '`selinux` on a bind mount',
    result: 'warning',
    controls: 'extra access',
    reason: 'ignored; label the directory on each node',
    example: '    volumes: [{ type: bind, source: /tmp, target: /a, bind: { selinux: z } }]',
    message: /the SELinux label option is ignored/,
  },
]
