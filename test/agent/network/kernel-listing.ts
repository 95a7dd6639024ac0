// Prints the state of the model kernel in the format of iproute2.
import type { KernelModel, Link } from './kernel-model.ts'

/**
 * Returns the rows of a listing in iproute2's JSON format.
 * @param what the command's arguments, without options
 */
export function listed(kernel: KernelModel, what: string, isIpv6 = false): unknown[] {
  const isListed = (address: string): boolean => address.includes(':') === isIpv6
  const links = [...kernel.links]
  if (what === 'link show')
    return links.map(([name, link]) => ({ ...linkRow(name, link), linkinfo: undefined }))
  if (what.startsWith('link show '))
    return links
      .filter(([name, { kind }]) => what.endsWith(` dev ${name}`) || what.endsWith(` type ${kind}`))
      .map(([name, link]) => linkRow(name, link))
  if (what === 'bridge link show')
    return links.flatMap(([ifname, { master, port }]) =>
      master ? [{ ifname, master, ...port }] : [],
    )
  if (what === 'addr show')
    return [...kernel.addresses].map(([ifname, list]) => ({
      ifname,
      addr_info: list
        .filter(({ local }) => isListed(local))
        .map(address => ({ family: isIpv6 ? 'inet6' : 'inet', scope: 'global', ...address })),
    }))
  if (what === 'bridge fdb show')
    return [
      ...[...kernel.fdbSelf].flatMap(([key, nodes]) =>
        nodes.map(dst => ({
          mac: key.split(' ')[1],
          ifname: key.split(' ')[0],
          dst: dst.split(' via ')[0],
          ...(dst.includes(' via ') ? { viaIf: dst.split(' via ')[1] } : {}),
          flags: ['self'],
          state: 'static',
        })),
      ),
      ...[...kernel.fdbMaster].map(key => {
        const [ifname = '', mac] = key.split(' ')
        const flags = kernel.fdbSticky.has(key) ? ['sticky'] : []
        return { mac, ifname, flags, master: kernel.links.get(ifname)?.master, state: 'static' }
      }),
      ...[...kernel.learned].map(([mac, [master, ifname]]) => ({
        mac,
        ifname,
        flags: [],
        master,
        state: '',
      })),
    ]
  if (what === 'neigh show nud permanent')
    return [...kernel.neighbours].flatMap(([key, lladdr]) => {
      const [dev, dst = ''] = key.split(' ')
      return isListed(dst) ? [{ dst, dev, lladdr, state: ['PERMANENT'] }] : []
    })
  if (what === 'route show table all') return kernel.routes.filter(({ dst }) => isListed(dst))
  if (what === 'route show table all proto 79')
    // iproute2 omits the table name for routes in the main table.
    return [...kernel.ownRoutes.values()].map(({ table, ...route }) =>
      table === 'main' ? route : { ...route, table },
    )
  if (what === 'rule show')
    return [...kernel.rules].map(rule => {
      const [, priority = '', , marks = '', , table, , from = 'all'] = rule.split(' ')
      const [src, srclen] = from.split('/')
      const [fwmark, fwmask] = marks.split('/')
      return { priority: Number(priority), fwmark, fwmask, table, src, srclen }
    })
  throw new Error(`unknown: ${what}`)
}

function linkRow(ifname: string, link: Link): object {
  const { vxlan } = link
  return {
    ifname,
    flags: link.up ? ['UP'] : [],
    mtu: link.mtu,
    ifalias: link.alias,
    address: link.mac,
    ...(link.altnames === undefined ? {} : { altnames: link.altnames }),
    ...(link.master === undefined ? {} : { master: link.master }),
    linkinfo: {
      info_kind: link.kind,
      info_data: link.kind === 'bridge' ? { nf_call_iptables: link.nfCall } : (vxlan ?? {}),
      ...(link.master === undefined
        ? {}
        : { info_slave_kind: 'bridge', info_slave_data: link.port }),
    },
    stats64: { rx: { bytes: 1, errors: 0, dropped: 0 }, tx: { bytes: 2, errors: 1, dropped: 2 } },
  }
}
