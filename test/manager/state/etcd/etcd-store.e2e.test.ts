// Goal: the store behaves the same on etcd as on Raft.
// Method: run the shared store contract against a real etcd.
import t from 'tap'
import { storeContract } from '../store/contract.ts'
import { EtcdGroup } from './group.ts'
import { EtcdServer } from './server.ts'

t.test('the store on etcd', async t => {
  const server = await EtcdServer.up(t)
  storeContract(t, async (t, options) => {
    const member = await new EtcdGroup(t, server).bootstrap(options && { storeLimits: options })
    return member.store
  })
})
