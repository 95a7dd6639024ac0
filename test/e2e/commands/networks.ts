import { SLEEPER, type CommandScenario, scenario } from './scenario.ts'

export const NETWORKS: readonly CommandScenario[] = [
  scenario('network create', async c => {
    await c.ok('--subnet 10.201.0.0/24 back', /^\w{25}\n$/)
    await c.fails('back', /already exists/)
  }),
  scenario('network ls', async c => {
    await c.ok('', /back +overlay/)
    await c.misused('--filter nope=1', /nope/)
  }),
  scenario('network update', async c => {
    await c.ok('--add-subnet 10.201.1.0/24 back', /back/)
    await c.fails('--add-subnet 10.201.2.0/24 nope', /nope/)
  }),
  scenario('network inspect', async c => {
    await c.ok('back', /10\.201\.1\.0\/24/)
    await c.fails('nope', /nope/)
  }),
  scenario('network resolve', async c => {
    await c.skein(`service create --name peer --replicas 2 --network back ${SLEEPER}`)
    await c.ok('--from peer.1 peer', /10\.201\./)
    await c.fails('--from nope peer', /nope/)
  }),
  scenario('network trace', async c => {
    await c.ok('peer.1 peer.2', /peer\.2/)
    await c.fails('peer.1 nope', /nope/)
  }),
  scenario('network doctor', async c => {
    await c.ok('back', /back/)
    await c.fails('nope', /nope/)
  }),
  scenario('network encrypt', async c => {
    await c.ok('--dry-run', /Nothing was changed/)
    await c.ok('', /Traffic between nodes is encrypted on all/)
    await c.misused('--timeout soon', /--timeout/)
  }),
  scenario('network rm', async c => {
    await c.fails('back', /peer/)
    await c.skein('service rm peer')
    await c.ok('back', /^back\n$/)
  }),
]
