// Hashes a secret key as the proxies do, so that the secret never leaves the page. Browsers offer
// their own SHA-256 only to pages from HTTPS or loopback, and the console also runs without TLS.

const PRIMES: number[] = [];
for (let number = 2; PRIMES.length < 64; number++) {
  if (PRIMES.every((prime) => number % prime !== 0)) {
    PRIMES.push(number);
  }
}

// FIPS 180-4 defines its constants as the first 32 bits of the fractions of these roots.
const fractionOf = (root: number) => ((root % 1) * 2 ** 32) | 0;
const INITIAL_STATE = PRIMES.slice(0, 8).map((prime) => fractionOf(Math.sqrt(prime)));
const ROUND_CONSTANTS = PRIMES.map((prime) => fractionOf(Math.cbrt(prime)));

const rotate = (word: number, bits: number) => (word >>> bits) | (word << (32 - bits));

function compress(state: number[], block: DataView): number[] {
  const schedule = Array.from({ length: 16 }, (_, index) => block.getInt32(4 * index));
  const back = (distance: number) => schedule.at(-distance) ?? 0;
  while (schedule.length < 64) {
    const early = rotate(back(15), 7) ^ rotate(back(15), 18) ^ (back(15) >>> 3);
    const late = rotate(back(2), 17) ^ rotate(back(2), 19) ^ (back(2) >>> 10);
    schedule.push((back(16) + early + back(7) + late) | 0);
  }
  const mixed = ROUND_CONSTANTS.reduce((words, constant, round) => {
    const [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0] = words;
    const choice = (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + ((e & f) ^ (~e & g));
    const majority = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + ((a & b) ^ (a & c) ^ (b & c));
    const sum = h + choice + constant + (schedule[round] ?? 0);
    return [(sum + majority) | 0, a, b, c, (d + sum) | 0, e, f, g];
  }, state);
  return mixed.map((word, index) => (word + (state[index] ?? 0)) | 0);
}

function sha256(bytes: Uint8Array): number[] {
  // The padding is one set bit, zeros, and the length in bits at the end of the last block.
  const padded = new Uint8Array(64 * Math.ceil((bytes.length + 9) / 64));
  padded.set(bytes);
  padded[bytes.length] = 0x80;
  new DataView(padded.buffer).setBigUint64(padded.length - 8, BigInt(8 * bytes.length));
  let state = INITIAL_STATE;
  for (let offset = 0; offset < padded.length; offset += 64) {
    state = compress(state, new DataView(padded.buffer, offset, 64));
  }
  return state;
}

/** Returns the key that the service sees, like HashedKey() in src/common/base/limit_key.h. */
export function hashedKey(secret: string): string {
  const words = sha256(new TextEncoder().encode(secret)).slice(0, 4);
  return `sha256:${words.map((word) => (word >>> 0).toString(16).padStart(8, "0")).join("")}`;
}
