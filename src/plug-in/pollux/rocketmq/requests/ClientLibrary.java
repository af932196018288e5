package pollux.rocketmq.requests;

import org.apache.rocketmq.common.MQVersion;
import org.apache.rocketmq.remoting.protocol.LanguageCode;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;
import org.apache.rocketmq.remoting.protocol.RequestCode;

/** The library that has sent a request, as its header names it. The libraries read one answer differently; the README has a table. */
public enum ClientLibrary {
  /** Java from 5.0 on. The gRPC proxy and the nodes name themselves so too. */
  JAVA_5,
  GO,
  CPP,
  /** Java 4.x, and every library whose source we have not read. */
  OTHER;

  public static ClientLibrary of(RemotingCommand request) {
    LanguageCode language = request.getLanguage();
    if (language == LanguageCode.GO) return GO;
    if (language == LanguageCode.CPP) return CPP;
    return language == LanguageCode.JAVA && request.getVersion() >= MQVersion.Version.V5_0_0.ordinal() ? JAVA_5 : OTHER;
  }

  /** Go 2.1.2 does not read the code of the answer to a retry. Only a timeout makes it keep the failed message. */
  public static boolean takesAnyAnswerForSuccess(RemotingCommand request) {
    return request.getCode() == RequestCode.CONSUMER_SEND_MSG_BACK && of(request) == GO;
  }

  /** Go does not mark a one-way request as such, but it never waits for the answer to a commit. */
  public static boolean awaitsAnswer(RemotingCommand request) {
    return !request.isOnewayRPC() && !(request.getCode() == RequestCode.UPDATE_CONSUMER_OFFSET && of(request) == GO);
  }
}
