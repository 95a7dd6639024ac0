// Goal: under kills, pauses, partitions, a full disk and clock jumps, three managers lose no
// acknowledged write, remain linearizable and eventually converge.
// Method: run real daemons and disks for 40 seconds with faults derived from a seed. A checker
// validates the responses that clients recorded, and the three Raft logs are replayed and compared.
import t from 'tap'
import { FAULT_KINDS } from '../chaos/faults.ts'
import { describe, runChaos } from '../chaos/run.ts'
import { subnetOf } from '../support/e2e.ts'

const seed = Number(process.env['CHAOS_SEED'] ?? 7)
const report = await runChaos({
  seconds: 40,
  seed,
  lab: 'e2e-chaos',
  subnet: subnetOf('chaos'),
})
t.comment(describe(report))
t.same(report.failures, [], describe(report))
for (const kind of FAULT_KINDS) t.ok((report.faults.get(kind) ?? 0) >= 1, `${kind} was injected`)
t.ok(report.answered >= 130, `${report.answered} operations received a response`)
t.ok(report.acknowledged >= 13, `${report.acknowledged} create requests were acknowledged`)
t.ok(report.restarts >= 3, `${report.restarts} daemons were restarted`)
t.equal(report.replicas.length, 3, 'all three disks were read')
