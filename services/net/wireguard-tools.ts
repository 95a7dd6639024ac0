// Explains which of WireGuard's tools a host lacks, and how to install them.

/** `wireguard-go` needs this device, which a host that is itself a container may lack. */
export const TUN_DEVICE = '/dev/net/tun'
/** The last two count as missing only if the kernel has no WireGuard. */
export const WIREGUARD_TOOLS = ['wg', 'wireguard-go', TUN_DEVICE] as const

export function missingToolsText(missing: readonly string[]): string {
  const text = `${missing.join(' and ')} ${missing.length > 1 ? 'are' : 'is'} missing`
  return missing.some(name => name !== 'wg') ? `the kernel has no WireGuard, and ${text}` : text
}

export function installToolsAdvice(missing: readonly string[]): string {
  if (missing.includes(TUN_DEVICE)) return 'modprobe wireguard, or give this host a TUN device'
  // Fedora and RHEL have no package for wireguard-go, and their kernels have the module.
  return missing.includes('wireguard-go')
    ? 'apt install wireguard-tools wireguard-go, or boot a kernel with the wireguard module'
    : 'apt install wireguard-tools, or: dnf install wireguard-tools'
}
