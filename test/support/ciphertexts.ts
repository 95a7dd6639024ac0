// Samples in the formats of encryption tools.
export const SOPS_CIPHERTEXT = 'ENC[AES256_GCM,data:zw==,iv:Qyb=,tag:Gqu=,type:str]'
export const DOTENVX_CIPHERTEXT = `encrypted:B${'G8M6U+GK'.repeat(17)}uA==`
export const GIT_CRYPT_FILE = '\0GITCRYPT\0nonce-nonce-data'

export const ENCRYPTED_FILES = [
  ['git-crypt', GIT_CRYPT_FILE],
  ['age', 'age-encryption.org/v1\n-> X25519 abc\n'],
  ['age', '\ufeff-----BEGIN AGE ENCRYPTED FILE-----\r\nYWdl\r\n'],
  ['PGP', '# production\n\n-----BEGIN PGP MESSAGE-----\n\njA0E\n'],
  ['Ansible Vault', '$ANSIBLE_VAULT;1.1;AES256\n6231\n'],
  ['transcrypt', 'U2FsdGVkX19hYmNkZWZnaGlqa2xtbm9wcXJzdHV2d3g=\n'],
] as const
