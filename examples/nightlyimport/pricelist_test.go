package nightlyimport

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestFilesAreReadAsSpreadsheetsSaveThem(t *testing.T) {
	t.Parallel()
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String("sku\tname\tprice\r\n1\tSäge\t12.50\r\n")
	require.NoError(t, err)
	for _, file := range []string{
		"sku,name,price\n1,Säge,12.50",
		"\ufeffSKU;Name;Price\r\n1;Säge;12,5 €\r\n;;\r\n\r\n",
		"Price;Note;SKU;Name\r€12,50;a, b;1;Säge\r",
		"sep=,\n\n sku , name , price \n 1 , \"Säge\", $12.50,,\n",
		utf16,
	} {
		list, err := parsePriceList([]byte(file))
		require.NoError(t, err, file)
		require.Empty(t, list.problems, file)
		require.Len(t, list.products, 1, file)
		require.Equal(t, product{list.products[0].line, "1", "Säge", 1250}, list.products[0], file)
	}
	for _, file := range []string{"", "1,Säge,12.50", "sku,name\n", "sku,name,price\n1,S\xe4ge,12.50", "PK\x03\x04\x00"} {
		_, err := parsePriceList([]byte(file))
		require.ErrorIs(t, err, errFormat, file)
	}
}

func TestABadRowIsNamedAndTheOthersAreKept(t *testing.T) {
	t.Parallel()
	list, err := parsePriceList([]byte("sku,name,price\n1,Saw,12,50\n,Axe,3\n3,\"Two\nlines\",4\n4,Nail 2\",5\n5,Twine\n6,Peg,-1\n"))
	require.NoError(t, err)
	require.Equal(t, []product{{4, "3", "Two\nlines", 400}, {6, "4", `Nail 2"`, 500}}, list.products)
	require.Equal(t, []string{
		"line 2: it has 4 cells instead of 3; check its quotes",
		"line 3: the SKU is empty or longer than 100 bytes",
		"line 7: it has 2 cells instead of 3; check its quotes",
		`line 8: the price "-1" is not an amount such as 12.50`,
	}, list.problems)
}

func TestPricesAreNeverGuessed(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{
		"0": 0, "7": 700, "0,05": 5, "1234.5": 123450, "$1,234.50": 123450, "1.234,50 €": 123450, "1\u00a0234": 123400,
		"1'234.50": 123450, "1,234,567": 123456700,
	} {
		cents, err := parsePrice(text)
		require.NoError(t, err)
		require.Equal(t, want, cents, text)
	}
	for _, text := range []string{"", "ask", "1,234", "1.234", "1.234.50", "12,34,56", "1e3", "1.2345", strings.Repeat("9", 20)} {
		_, err := parsePrice(text)
		require.Error(t, err, text)
	}
}

func FuzzPriceList(f *testing.F) {
	f.Add([]byte("sku,name,price\n1,S\xe4ge,\"1.234,50\"\n2,\"x"))
	f.Fuzz(func(t *testing.T, data []byte) {
		list, _ := parsePriceList(data)
		for _, p := range list.products { // PostgreSQL must accept every row
			require.True(t, p.sku != "" && p.cents >= 0 && utf8.ValidString(p.sku+p.name) && !strings.ContainsRune(p.sku+p.name, 0))
		}
	})
}
