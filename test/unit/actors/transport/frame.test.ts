import { expect } from "chai";
import { describe, it } from "mocha";
import { encodeFrame, encodePeerFrames, PeerFrameReader } from "../../../../src/actors/transport/wire/frame.ts";
import { PeerProtocolError } from "../../../../src/actors/transport/wire/protocol-error.ts";
import { decode } from "../../../../src/base/cbor/codec.ts";

function joined(frames: readonly Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(frames));
}

/** Bytes that `work` copies with `Uint8Array.prototype.set`. */
function bytesCopiedBy(work: () => void): number {
  const set = Reflect.get(Uint8Array.prototype, "set");
  let copied = 0;
  Uint8Array.prototype.set = function (source, offset) {
    copied += source.length;
    set.call(this, source, offset);
  };
  try {
    work();
  } finally {
    // The original is inherited.
    Reflect.deleteProperty(Uint8Array.prototype, "set");
  }
  return copied;
}

function codeOf(call: () => unknown): string {
  try {
    call();
  } catch (error) {
    if (error instanceof PeerProtocolError) return error.code;
    throw error;
  }
  throw new Error("it was taken");
}

describe("FrameReader", () => {
  const contents: readonly unknown[] = [[], [1, "two", new Uint8Array(300).fill(3)], [[]], [new Uint8Array(1000)]];
  const bytes = joined(contents.map((content) => encodeFrame(content as readonly unknown[])));

  it("returns the same frames wherever the bytes are split in two", () => {
    for (let cut = 0; cut <= bytes.byteLength; cut += 1) {
      const reader = new PeerFrameReader(2000);
      const frames = [...reader.push(bytes.subarray(0, cut)), ...reader.push(bytes.subarray(cut))];
      expect(frames.map(decode), `cut at ${cut}`).to.deep.equal(contents);
      expect(reader.isBetweenFrames).to.equal(true);
    }
  });

  it("returns the same frames byte by byte", () => {
    const reader = new PeerFrameReader(2000);
    const frames = [...bytes].flatMap((byte) => reader.push(new Uint8Array([byte])));
    expect(frames.map(decode)).to.deep.equal(contents);
  });

  it("reports input that ends in the middle of a frame", () => {
    for (const end of [1, 3, 4]) {
      const reader = new PeerFrameReader(2000);
      reader.push(bytes.subarray(0, end));
      expect(reader.isBetweenFrames).to.equal(false);
    }
  });

  it("returns frames within a chunk as plain views of it", () => {
    const chunk = Buffer.from(bytes);
    const [, second] = new PeerFrameReader(2000).push(chunk);
    expect(second?.buffer).to.equal(chunk.buffer);
    expect(Buffer.isBuffer(second)).to.equal(false);
  });

  it("rejects a length above the cap before it reserves anything", () => {
    for (const length of [2001, 2 ** 31, 2 ** 32 - 1]) {
      const reader = new PeerFrameReader(2000);
      const header = new Uint8Array(4);
      new DataView(header.buffer).setUint32(0, length);
      expect(codeOf(() => reader.push(header))).to.equal("frameTooLarge");
      expect(reader.reservedBytes).to.equal(0);
    }
  });

  it("rejects an empty frame", () => {
    expect(codeOf(() => new PeerFrameReader(2000).push(new Uint8Array(4)))).to.equal("frameEmpty");
  });

  it("reserves at most twice the bytes received, and copies each byte a bounded number of times", () => {
    const frameBytesMax = 16 * 1024 * 1024;
    const reader = new PeerFrameReader(frameBytesMax);
    const header = new Uint8Array(4);
    new DataView(header.buffer).setUint32(0, frameBytesMax);
    reader.push(header);
    expect(reader.reservedBytes).to.equal(0);
    const chunk = new Uint8Array(64 * 1024).fill(7);
    let frames: readonly Uint8Array[] = [];
    const copied = bytesCopiedBy(() => {
      for (let come = chunk.byteLength; come <= frameBytesMax; come += chunk.byteLength) {
        frames = reader.push(chunk);
        expect(reader.reservedBytes).to.be.at.most(Math.max(256 * 1024, 2 * come));
      }
    });
    expect(frames.map(({ byteLength }) => byteLength)).to.deep.equal([frameBytesMax]);
    expect(copied).to.be.within(frameBytesMax, 3 * frameBytesMax);
  });

  it("copies a large frame once, and reserves only what has arrived", () => {
    const frame = encodeFrame([new Uint8Array(1_000_000).fill(7)]);
    const reader = new PeerFrameReader(frame.length);
    const copied = bytesCopiedBy(() => {
      for (let at = 0; at < frame.length; at += 65_536) {
        reader.push(frame.subarray(at, at + 65_536));
        expect(reader.reservedBytes).to.be.at.most(at + 65_536);
      }
    });
    expect(copied).to.equal(frame.length - 4);
  });

  it("returns exactly the bytes of large frames, in chunks of any size", () => {
    const frames = [300_000, 600_000].map((length) => encodeFrame([Uint8Array.from({ length }, (_, at) => at % 251)]));
    const stream = Buffer.concat(frames);
    for (const size of [7, 1448, 2330, 16_384, 300_009, 300_011]) {
      const reader = new PeerFrameReader(stream.length);
      const bodies: Uint8Array[] = [];
      for (let at = 0; at < stream.length; at += size) bodies.push(...reader.push(stream.subarray(at, at + size)));
      const areEqual = frames.map((frame, at) => Buffer.compare(frame.subarray(4), bodies[at] ?? stream) === 0);
      expect(areEqual, `chunks of ${size}`).to.deep.equal([true, true]);
      expect(reader.reservedBytes).to.equal(0);
    }
  });

  it("holds a bounded number of tiny chunks", () => {
    const reader = new PeerFrameReader(1 << 20);
    reader.push(Uint8Array.of(0, 16, 0, 0));
    for (let bytes = 0; bytes < 200; bytes++) reader.push(Uint8Array.of(1));
    expect(reader.reservedBytes, "they have moved into one buffer").to.equal(256 * 1024);
  });
});

describe("encodeFrames", () => {
  it("splits messages over frames within the cap, in order", () => {
    const messages = Array.from({ length: 50 }, (_, position) => [position, new Uint8Array(100)]);
    const frames = encodePeerFrames(messages, 1000);
    const reader = new PeerFrameReader(1000);
    const come = reader.push(joined(frames)).flatMap((frame) => decode(frame) as readonly unknown[]);
    expect(come).to.deep.equal(messages);
    expect(encodePeerFrames([], 1000)).to.deep.equal([]);
  });

  it("splits a busy step's messages over frames of at most 1 024 messages", () => {
    const messages = Array.from({ length: 5000 }, (_, position) => [position]);
    const contents = encodePeerFrames(messages, 2 ** 20).map(
      (frame) => decode(frame.subarray(4)) as readonly unknown[],
    );
    expect(contents.flat()).to.deep.equal(messages);
    expect(Math.max(...contents.map(({ length }) => length))).to.be.at.most(1024);
  });

  it("rejects one message above the cap", () => {
    expect(codeOf(() => encodePeerFrames([1, new Uint8Array(1000)], 1000))).to.equal("frameTooLarge");
  });
});
