package plot

import (
	"fmt"
	"math"
	"strconv"
)

// scale turns values into pixels.
type scale struct {
	at    func(float64) float64
	ticks []tick
}

type tick struct {
	value float64
	name  string
}

// scaleOf returns a scale that fits all points between the pixels from and to.
func scaleOf(a Axis, points []Point, value func(Point) float64, from, to float64) scale {
	low, high := math.Inf(1), math.Inf(-1)
	for _, p := range points {
		low, high = min(low, value(p)), max(high, value(p))
	}
	switch {
	case a.Names != nil:
		s := scale{at: linear(0, high, from, to).at}
		for i, name := range a.Names[:int(high)+1] { // up to the last that was measured
			s.ticks = append(s.ticks, tick{float64(i), name})
		}
		return s
	case a.Log:
		return logarithmic(low, high, from, to)
	}
	return linear(min(low, 0), high, from, to)
}

// linear has about five ticks at round numbers, one of them above all values.
func linear(low, high, from, to float64) scale {
	if high <= low {
		high = low + 1
	}
	step := math.Pow(10, math.Floor(math.Log10((high-low)/5)))
	for _, times := range []float64{2, 5, 10} {
		if (high-low)/step > 6 {
			step = math.Pow(10, math.Floor(math.Log10((high-low)/5))) * times
		}
	}
	high = math.Ceil(high/step-1e-9) * step
	s := scale{at: func(v float64) float64 { return from + (v-low)/(high-low)*(to-from) }}
	for v := math.Ceil(low/step) * step; v <= high+step/2; v += step {
		s.ticks = append(s.ticks, tick{v, short(v)})
	}
	return s
}

// logarithmic has ticks at 1, 10, 100 and so on, and between them where there are few.
func logarithmic(low, high, from, to float64) scale {
	low = max(low, 1e-3)
	bottom, top := math.Floor(math.Log10(low)), math.Ceil(math.Log10(max(high, low)))
	if top == bottom {
		top++
	}
	s := scale{at: func(v float64) float64 {
		return from + (math.Log10(max(v, 1e-3))-bottom)/(top-bottom)*(to-from)
	}}
	for e := bottom; e <= top; e++ {
		s.ticks = append(s.ticks, tick{math.Pow(10, e), short(math.Pow(10, e))})
		if top-bottom <= 2 && e < top {
			s.ticks = append(s.ticks, tick{3 * math.Pow(10, e), short(3 * math.Pow(10, e))})
		}
	}
	return s
}

// tailScale is for percentiles. It gives 90 to 99 percent as much space as 0 to 90, because the tail matters most.
func tailScale() scale {
	place := func(v float64) float64 { return -math.Log10(max(100-v, 1) / 100) }
	end := place(99)
	s := scale{at: func(v float64) float64 { return left + place(v)/end*(width-right-left) }}
	for _, v := range []float64{0, 50, 75, 90, 95, 99} {
		s.ticks = append(s.ticks, tick{v, "p" + short(v)})
	}
	return s
}

// short formats a number for an axis.
func short(v float64) string {
	round := func(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }
	switch {
	case v >= 1e6:
		return round(math.Round(v/1e5)/10) + "M"
	case v >= 1e4:
		return round(math.Round(v/1e2)/10) + "k"
	case v >= 1e3:
		return fmt.Sprintf("%d,%03d", int(v)/1000, int(v)%1000)
	}
	return round(math.Round(v*1e3) / 1e3)
}
