// Goal: on a full subnet, a standby shares its predecessor's address until both have gone.
// Method: fill a small subnet in an in-memory store, and allocate addresses for further tasks.
import t from 'tap'
import { Addresses } from '../../../manager/allocator/addresses.ts'
import { attachmentOf } from '../../../manager/allocator/tasks.ts'
import { make } from '../../../proto/codec.ts'
import { TaskState, v1 } from '../../../proto/index.ts'
import { aNetwork, aService, aTask, World } from '../world.ts'

for (const slot of [1, 0])
  t.test(slot === 0 ? 'a global service' : 'a replicated service', async t => {
    const { store } = new World()
    const addresses = new Addresses(store)
    addresses.start()
    const network = aNetwork('tiny', { subnet: '10.9.0.0/29', vni: 4097 })
    await store.update(tx => tx.create('network', network))
    const wanted = make(v1.NetworkAttachmentSpec, { target: network.id })
    const add = (id: string, service: string, desiredState = TaskState.READY) =>
      addresses
        .exclusive(held =>
          store.update(tx => {
            const task = aTask(aService(service), { id, slot, desiredState })
            const attachment = attachmentOf(tx, held, task, wanted)
            tx.create('task', { ...task, networks: attachment ? [attachment] : [] })
            return attachment?.address
          }),
        )
        .catch((error: Error) => error.message)
    const address = await add('old', 'web', TaskState.RUNNING)
    for (let count = 0; count < 8; count++) await add(`filler${count}`, `filler${count}`)
    t.match(await add('overlapping', 'web', TaskState.RUNNING), 'no free address')
    t.equal(await add('next', 'web'), address)
    await store.update(tx => tx.delete('task', 'old'))
    t.match(await add('other', 'other'), 'no free address')
    await store.update(tx => tx.delete('task', 'next'))
    t.match(await add('other', 'other'), /^10\.9\.0\./)
  })
