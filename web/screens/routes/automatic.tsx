// Where certificates come from: an ACME authority, and the cluster's own authority.
import { Download, ShieldCheck } from 'lucide-preact'
import type { AcmeSettings, Cluster } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import {
  ACME_DIRECTORIES,
  LETS_ENCRYPT,
  LETS_ENCRYPT_TERMS,
  isLetsEncrypt,
  withDirectory,
} from '../../../services/routes/acme-directory.ts'
import { control } from '../../live/call.ts'
import { cluster } from '../../live/store.ts'
import { Action } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { Allowed } from '../../parts/allowed.tsx'
import { Button } from '../../parts/button.tsx'
import { saveFile } from '../../parts/save-file.ts'
import { Facts } from '../../parts/facts.tsx'
import { Section } from '../../parts/section.tsx'
import { Select, type SelectOptions } from '../../parts/select.tsx'
import { TextField } from '../../parts/text-field.tsx'

const authorityName = (url: string): string =>
  url === LETS_ENCRYPT ? 'Let’s Encrypt' : isLetsEncrypt(url) ? 'Let’s Encrypt (staging)' : url

const AUTHORITIES: SelectOptions<string> = [
  ...[...ACME_DIRECTORIES.values()].map(url => [url, authorityName(url)] as const),
  ['', 'Another ACME authority'],
]

export function AutomaticCertificates() {
  const current = cluster.value
  if (!current) return null
  const acme = current.spec?.proxy?.acme ?? null
  const rootPem = current.siteAuthority?.certificatePem
  return (
    <>
      <Section
        title="Automatic certificates"
        actions={
          <Allowed right="cluster">
            <EnableAcme cluster={current} acme={acme} />
            {acme && <DisableAcme cluster={current} />}
          </Allowed>
        }
      >
        {acme ? (
          <Facts
            facts={[
              ['Authority', authorityName(acme.directoryUrl)],
              ['Email', acme.email],
              ['DNS hook', acme.dnsHook],
              ['DNS-01 domains', acme.dnsDomains.join(', ')],
            ]}
          />
        ) : (
          <p class="soft">
            Disabled. Enable them to get certificates that browsers trust, from Let’s Encrypt or
            another ACME authority.
          </p>
        )}
      </Section>
      {rootPem && (
        <Section
          title="Cluster authority"
          actions={
            <Button
              icon={Download}
              onClick={() =>
                saveFile('skein.crt', new Blob([rootPem], { type: 'application/x-pem-file' }))
              }
            >
              Download root certificate
            </Button>
          }
        >
          <p class="soft">
            Signs private names
            {acme ? '' : ', and public names while automatic certificates are disabled'}. Browsers
            show a warning until you install its root certificate, which then lets the cluster sign
            for any site. To print it, run <code>skein certificate authority</code>.
          </p>
        </Section>
      )}
    </>
  )
}

async function setAcme({ meta, spec }: Cluster, acme: Partial<AcmeSettings> | null): Promise<void> {
  await control.updateCluster({
    specVersion: meta?.specVersion ?? 0,
    spec: { ...spec, proxy: { ...spec?.proxy, acme } },
  })
}

function EnableAcme({
  cluster,
  acme,
}: {
  readonly cluster: Cluster
  readonly acme: AcmeSettings | null
}) {
  const [email, setEmail] = useDialogState(acme?.email ?? '')
  const [url, setUrl] = useDialogState(acme?.directoryUrl ?? LETS_ENCRYPT)
  const settings = withDirectory({ ...acme, email: email.trim() }, url.trim())
  const isNewAuthority = settings.directoryUrl !== acme?.directoryUrl
  const [name = url.trim() || 'URL'] = [...ACME_DIRECTORIES].find(([, each]) => each === url) ?? []
  const terms = isNewAuthority ? ' --accept-terms' : ''
  return (
    <Action
      label={acme ? 'Edit…' : 'Enable…'}
      verb={acme ? 'Save' : 'Enable'}
      title="Automatic certificates"
      icon={ShieldCheck}
      command={`skein certificate enable --email ${shellQuote(settings.email || 'ADDRESS')} --directory ${shellQuote(name)}${terms}`}
      run={async () => {
        await setAcme(cluster, settings)
        return 'Automatic certificates are enabled'
      }}
    >
      <p>
        Skein orders and renews a certificate for every routed public host name. Public authorities
        publish these names in Certificate Transparency logs.
      </p>
      <TextField label="Email" type="email" required value={email} change={setEmail} />
      <label>
        Authority
        <Select options={AUTHORITIES} value={isLetsEncrypt(url) ? url : ''} change={setUrl} />
      </label>
      {!isLetsEncrypt(url) && (
        <TextField label="Directory URL" type="url" required value={url} change={setUrl} />
      )}
      {isNewAuthority && <Terms key={url} url={url} />}
    </Action>
  )
}

function Terms({ url }: { readonly url: string }) {
  return (
    <label class="check">
      <input type="checkbox" required />
      <span>
        I accept the authority’s{' '}
        {isLetsEncrypt(url) ? (
          <a href={LETS_ENCRYPT_TERMS} target="_blank" rel="noreferrer">
            terms of service
          </a>
        ) : (
          'terms of service, which its directory lists'
        )}
      </span>
    </label>
  )
}

function DisableAcme({ cluster }: { readonly cluster: Cluster }) {
  return (
    <Action
      label="Disable…"
      title="Disable automatic certificates"
      isDangerous
      command="skein certificate disable"
      run={async () => {
        await setAcme(cluster, null)
        return 'Automatic certificates are disabled'
      }}
    >
      <p>
        The current certificates are served until their last day, and are then replaced by
        certificates from the cluster’s authority.
      </p>
    </Action>
  )
}
