import { joinAddress, splitAddress } from '../../runtime/address.ts'
import type { DaemonConfig } from '../options.ts'

export function httpsApiAddress({ apiListen }: DaemonConfig, address: string): string {
  if (apiListen === 'off') return ''
  return joinAddress(address, splitAddress(apiListen).port)
}
