import java.net.InetAddress;
import java.net.UnknownHostException;

/** Prints the first address of each name in the arguments, or "-". */
public class Lookup {
    public static void main(String[] names) {
        for (String name : names) {
            try {
                System.out.println(InetAddress.getByName(name).getHostAddress());
            } catch (UnknownHostException e) {
                System.out.println("-");
            }
        }
    }
}
