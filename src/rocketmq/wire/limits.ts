/** Every bound on what is read from RocketMQ's brokers, clients and tools. */
export const REMOTING_LIMITS = {
  /** A frame without its length field. RocketMQ's own peers close a connection for more. */
  frameBytes: 16_777_216,
  /** Header of one frame: a few names, a value of the key-value configuration or a remark. Stock peers set no bound. */
  headerBytes: 1024 * 1024,
  /** Fields of one header. The longest header of the protocol has about twenty. */
  headerFields: 256,
  /** Nested objects and lists in a body. The deepest body of the protocol has about eight levels. */
  jsonDepth: 32,
  /** Values and keys of one body, including those that references repeat. A full frame of topics has fewer. */
  jsonValues: 2_000_000,
  /** Characters of one number. A number of 64 bits has at most twenty. */
  jsonNumberCharacters: 40,
  /** A compressed registration after inflating. */
  inflatedBytes: 16_777_216,
  /** Brokers of one set that a body names. */
  brokersPerSet: 64,
  /** Epochs of one broker's log. It has one for each master since its oldest message. */
  epochsPerBroker: 100_000,
  /** Broker sets that one request may name. */
  namesPerQuestion: 10_000,
} as const;
