package pollux.rocketmq.handover;

/** The present master of a broker that has been the master itself. */
final class Successor {
  final String address;
  final long brokerId;
  final int epoch;
  /** When this broker stepped down. */
  final long replacedMs;

  Successor(String address, long brokerId, int epoch, long replacedMs) {
    this.address = address;
    this.brokerId = brokerId;
    this.epoch = epoch;
    this.replacedMs = replacedMs;
  }
}
