import { edit, type Mistake } from './mistake.ts'

/** The allocator. */
export const ALLOCATOR: readonly Mistake[] = [
  {
    name: 'an address is given twice',
    budget: 10,
    found: 1,
    edits: [
      edit(
        'manager/allocator/subnet-pool.ts',
        'const address = numberToIp(number)\n    this.hold(address, holder)\n    return address',
        'return numberToIp(number)',
      ),
    ],
  },
  {
    name: 'a virtual address is given again at once',
    budget: 60,
    found: 21,
    edits: [
      edit(
        'manager/allocator/subnet-pool.ts',
        'this.#isFree(number) && !this.#freed.has(number)',
        'this.#isFree(number)',
      ),
    ],
  },
  {
    name: 'a VNI is given twice',
    budget: 20,
    found: 1,
    edits: [
      edit(
        'manager/allocator/vni.ts',
        'return { vni, next: vni >= VNI_MAX ? VNI_MIN : vni + 1 }',
        'return { vni: VNI_MIN, next: VNI_MIN }',
      ),
    ],
  },
]
