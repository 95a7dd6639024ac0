// Goal: $5$, $6$ and $apr1$ hashes verify the right password, whatever its length and encoding.
// Method: compare with hashes from the system's crypt(3), and from openssl for $apr1$. The daemon
// itself runs openssl for $5$ and $6$.
import { execFileSync } from 'node:child_process'
import t from 'tap'
import { checkFormat, crypt } from './hash-checks.ts'

for (const salt of ['$5$salt', '$6$rounds=1000$0123456789abcdef'])
  t.test(salt, t => checkFormat(t, password => crypt(password, salt)))

t.test('apr1', t =>
  checkFormat(t, input =>
    execFileSync('openssl', ['passwd', '-apr1', '-stdin'], { input }).toString().trim(),
  ),
)
