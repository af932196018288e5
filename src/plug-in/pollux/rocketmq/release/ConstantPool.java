package pollux.rocketmq.release;

import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.List;

/** The classes, fields, methods and string literals that a class file refers to. Section 4.4 of the JVM's specification defines the format. */
final class ConstantPool {
  private static final int UTF8 = 1;
  private static final int LONG = 5;
  private static final int DOUBLE = 6;
  private static final int CLASS = 7;
  private static final int STRING = 8;
  private static final int FIELD = 9;
  private static final int INTERFACE_METHOD = 11;
  private static final int METHOD_HANDLE = 15;
  private static final int METHOD_TYPE = 16;

  /** A field or a method. The owner has its binary name, and a method's descriptor begins with a parenthesis. */
  static final class Member {
    final String owner;
    final String name;
    final String descriptor;

    private Member(String owner, String name, String descriptor) {
      this.owner = owner;
      this.name = name;
      this.descriptor = descriptor;
    }
  }

  private final int[] tags;
  private final String[] texts;
  /** The two indexes that an entry has, if it refers to other entries. */
  private final int[] firsts;
  private final int[] seconds;

  static ConstantPool of(Class<?> type) throws IOException {
    try (InputStream file = type.getResourceAsStream("/" + type.getName().replace('.', '/') + ".class")) {
      return new ConstantPool(new BufferedInputStream(file));
    }
  }

  private ConstantPool(InputStream classFile) throws IOException {
    DataInputStream data = new DataInputStream(classFile);
    // The magic number and the version.
    data.readLong();
    int count = data.readUnsignedShort();
    tags = new int[count];
    texts = new String[count];
    firsts = new int[count];
    seconds = new int[count];
    for (int index = 1; index < count; index++) {
      tags[index] = data.readUnsignedByte();
      readEntry(data, index);
      // A long or a double takes two indexes.
      if (tags[index] == LONG || tags[index] == DOUBLE) index++;
    }
  }

  private void readEntry(DataInputStream data, int index) throws IOException {
    switch (tags[index]) {
      case UTF8:
        texts[index] = data.readUTF();
        break;
      case LONG:
      case DOUBLE:
        data.readLong();
        break;
      case CLASS:
      case STRING:
      case METHOD_TYPE:
        firsts[index] = data.readUnsignedShort();
        break;
      case METHOD_HANDLE:
        data.readUnsignedByte();
        firsts[index] = data.readUnsignedShort();
        break;
      default:
        // Every other entry of a class for Java 8 has four bytes.
        firsts[index] = data.readUnsignedShort();
        seconds[index] = data.readUnsignedShort();
    }
  }

  List<String> classes() {
    List<String> names = new ArrayList<>();
    for (int index = 1; index < tags.length; index++) {
      if (tags[index] == CLASS) names.add(classAt(index));
    }
    return names;
  }

  List<Member> members() {
    List<Member> members = new ArrayList<>();
    for (int index = 1; index < tags.length; index++) {
      if (tags[index] < FIELD || tags[index] > INTERFACE_METHOD) continue;
      int nameAndType = seconds[index];
      members.add(new Member(classAt(firsts[index]), texts[firsts[nameAndType]], texts[seconds[nameAndType]]));
    }
    return members;
  }

  boolean hasLiteral(String text) {
    for (int index = 1; index < tags.length; index++) {
      if (tags[index] == STRING && texts[firsts[index]].equals(text)) return true;
    }
    return false;
  }

  private String classAt(int index) {
    return texts[firsts[index]].replace('/', '.');
  }
}
