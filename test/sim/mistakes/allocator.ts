import { edit, type Mistake } from './mistake.ts'

/** Bugs to inject into the allocator. */
export const ALLOCATOR: readonly Mistake[] = [
  {
    name: 'an address is allocated twice',
    scenario: 'replaced-service',
    reports: /address .* is held by/,
    edits: [
      edit(
        'manager/allocator/subnet-pool.ts',
        'const address = numberToIp(number)\n    this.hold(address, holder)\n    return address',
        'return numberToIp(number)',
      ),
    ],
  },
  {
    name: 'a released virtual IP is reused immediately',
    scenario: 'replaced-service',
    reports: /goes from service .* while others are free/,
    edits: [
      edit(
        'manager/allocator/subnet-pool.ts',
        'this.isFree(number) && !this.#freed.has(number)',
        'this.isFree(number)',
      ),
    ],
  },
  {
    name: 'a VNI is allocated twice',
    scenario: 'replaced-service',
    reports: /VNI \d+ is held by networks/,
    edits: [
      edit(
        'manager/allocator/vni.ts',
        'return { vni, next: vni >= VNI_MAX ? VNI_MIN : vni + 1 }',
        'return { vni: VNI_MIN, next: VNI_MIN }',
      ),
    ],
  },
]
